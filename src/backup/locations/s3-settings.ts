/** The endpoint, region and credentials of S3, from flags and from the variables that Bun and Amazon's tools read. */
import { readFileSync } from "node:fs";
import { parseEnv } from "node:util";
import { EnvelopeError } from "../../core/errors.ts";
import { nullOn } from "../../env/system-error.ts";

export interface S3Settings {
  readonly endpoint: URL;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Empty: none. */
  readonly sessionToken: string;
}

type Variables = Readonly<Record<string, string | undefined>>;

/**
 * `S3_…` wins over `AWS_…`. But a `.env` file may belong to any application in the current directory, so credentials
 * that are exported win over the file's. The file then gives only an endpoint or a region that nothing else sets.
 */
export function s3Settings(
  flags: { readonly s3Endpoint?: string; readonly s3Region?: string },
  all: Variables,
  exported: Variables,
): S3Settings {
  const isOverridden = Boolean(
    exported["AWS_ACCESS_KEY_ID"] && all["S3_ACCESS_KEY_ID"] && !exported["S3_ACCESS_KEY_ID"],
  );
  const preferred = isOverridden ? exported : all;
  const first = (variables: Variables, names: readonly string[]): string | undefined =>
    names.map((name) => variables[name]).find(Boolean);
  const place = (...names: string[]): string | undefined => first(preferred, names) ?? first(all, names);
  const credential = (name: string): string => first(preferred, [`S3_${name}`, `AWS_${name}`])?.trim() ?? "";
  const named = flags.s3Endpoint ?? place("S3_ENDPOINT", "AWS_ENDPOINT", "AWS_ENDPOINT_URL_S3");
  const region = flags.s3Region || (place("S3_REGION", "AWS_REGION", "AWS_DEFAULT_REGION") ?? regionOf(named));
  if (!/^[\w.:-]+$/.test(region)) throw new EnvelopeError("CONFIG", `${JSON.stringify(region)} is not a region of S3`);
  const address = named ?? `s3.${region}.amazonaws.com`;
  const endpoint = URL.parse(address.includes("://") ? address : `https://${address}`);
  if (endpoint === null || !/^https?:$/.test(endpoint.protocol)) {
    throw new EnvelopeError("CONFIG", `the endpoint of S3 must be a URL like https://host:port, but is ${address}`);
  }
  const [accessKeyId, secretAccessKey] = [credential("ACCESS_KEY_ID"), credential("SECRET_ACCESS_KEY")];
  if (accessKeyId === "" || secretAccessKey === "") {
    throw new EnvelopeError("CONFIG", "S3 needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
  }
  return { endpoint, region, accessKeyId, secretAccessKey, sessionToken: credential("SESSION_TOKEN") };
}

/** The environment without the variables that Bun has loaded from the `.env` files of the current directory. */
export function exportedVariables(): Variables {
  const mode = process.env["NODE_ENV"] || "development";
  const written = [".env", `.env.${mode}`, ".env.local", `.env.${mode}.local`].flatMap((file) =>
    Object.entries(parseEnv(nullOn("any", () => readFileSync(file, "utf8")) ?? "")),
  );
  // Bun expands references to other variables, so such a value differs from its text.
  const loaded = written.filter(([name, value]) => process.env[name] === value || value?.includes("$"));
  return { ...process.env, ...Object.fromEntries(loaded.map(([name]) => [name, undefined])) };
}

/** Amazon's endpoints contain their region. Most other stores accept any. */
function regionOf(endpoint: string | undefined): string {
  if (endpoint !== undefined && !endpoint.includes(".amazonaws.com")) return "auto";
  return /[.-]([a-z]{2}(?:-[a-z]+)+-\d+)\./.exec(endpoint ?? "")?.[1] ?? "us-east-1";
}
