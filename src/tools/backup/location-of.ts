/** Opens the location that a user has named. */
import { EnvelopeError } from "../../core/errors.ts";
import type { RetryOptions } from "../../env/retries.ts";
import { providedKeys, readProfile } from "./locations/aws-profile.ts";
import { DirectoryLocation } from "./locations/directory-location.ts";
import type { Location } from "./locations/location.ts";
import { S3Location, s3Address } from "./locations/s3-location.ts";
import { exportedVariables, type S3Flags, s3Settings } from "./locations/s3-settings.ts";

export async function locationOf(
  given: S3Flags & { readonly location: string },
  retries: RetryOptions,
  warn: (text: string) => void,
): Promise<Location> {
  const { location } = given;
  if (location.startsWith("s3:")) {
    const address = s3Address(location);
    const { keys, warnings, ...store } = s3Settings(given, process.env, exportedVariables(), await readProfile());
    for (const warning of warnings) warn(warning);
    const supply = keys === null ? await providedKeys(store.region) : async () => keys;
    return new S3Location(address, store, supply, retries, warn);
  }
  if (location !== "" && !location.includes("://")) return new DirectoryLocation(location);
  throw new EnvelopeError("INVALID_ARGUMENT", "a location is a directory or s3://bucket/prefix");
}
