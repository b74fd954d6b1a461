/** Opens the location that a user has named. */
import { EnvelopeError } from "../core/errors.ts";
import type { RetryOptions } from "../env/retries.ts";
import { DirectoryLocation } from "./locations/directory-location.ts";
import type { Location } from "./locations/location.ts";
import { S3Location } from "./locations/s3-location.ts";
import { exportedVariables, s3Settings } from "./locations/s3-settings.ts";

export function locationOf(
  given: { readonly location: string; readonly s3Endpoint?: string; readonly s3Region?: string },
  retries: RetryOptions,
): Location {
  const { location } = given;
  if (location.startsWith("s3:")) {
    return new S3Location(location, () => s3Settings(given, process.env, exportedVariables()), retries);
  }
  if (location !== "" && !location.includes("://")) return new DirectoryLocation(location);
  throw new EnvelopeError("INVALID_ARGUMENT", "a location is a directory or s3://bucket/prefix");
}
