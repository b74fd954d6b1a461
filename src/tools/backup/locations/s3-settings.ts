/** The endpoint, region and credentials of S3, from flags and from the variables that Bun and Amazon's tools read. */
import { readFileSync } from "node:fs";
import { parseEnv } from "node:util";
import { EnvelopeError } from "../../../core/errors.ts";
import { nullOn } from "../../../env/system-error.ts";

export const NEEDS_CREDENTIALS = "S3 needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";

const ENDPOINT_VARIABLES = ["S3_ENDPOINT", "AWS_ENDPOINT", "AWS_ENDPOINT_URL_S3"];
const REGION_VARIABLES = ["S3_REGION", "AWS_REGION", "AWS_DEFAULT_REGION"];
/** Amazon's temporary keys begin with this, and never work without a token. */
const TEMPORARY_KEY = "ASIA";

/** The domains of Amazon's partitions, by the beginning of their regions. */
const DOMAINS = Object.entries({
  "cn-": "amazonaws.com.cn",
  "eusc-": "amazonaws.eu",
  "us-iso-": "c2s.ic.gov",
  "us-isob-": "sc2s.sgov.gov",
  "eu-isoe-": "cloud.adc-e.uk",
  "us-isof-": "csp.hci.ic.gov",
  "": "amazonaws.com",
});

export interface S3Keys {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Empty: none. */
  readonly sessionToken: string;
}

export interface S3Store {
  readonly endpoint: URL;
  readonly region: string;
}

export interface S3Settings extends S3Store {
  /** Null: a profile or a role has to give them. */
  readonly keys: S3Keys | null;
  readonly warnings: readonly string[];
}

export interface S3Flags {
  readonly s3Endpoint?: string;
  /** The command line has taken `s3Endpoint` from AWS_ENDPOINT_URL. */
  readonly isEndpointOfVariable?: boolean;
  readonly s3Region?: string;
}

export interface AwsProfile {
  readonly name: string;
  readonly endpoint: string | undefined;
  readonly region: string | undefined;
}

type Variables = Readonly<Record<string, string | undefined>>;

/** A value, and the variable or profile that has it. */
interface Found {
  readonly value: string;
  readonly source: string;
  readonly isOfFile: boolean;
}

/**
 * `S3_…` wins over `AWS_…`. But a `.env` file may belong to any application in the current directory, so credentials
 * that are exported win over the file's. The file then gives only an endpoint or a region that nothing else sets.
 */
class S3Variables {
  readonly #all: Variables;
  readonly #exported: Variables;
  readonly isFileOverridden: boolean;

  constructor(all: Variables, exported: Variables) {
    this.#all = all;
    this.#exported = exported;
    this.isFileOverridden = Boolean(
      exported["AWS_ACCESS_KEY_ID"] && all["S3_ACCESS_KEY_ID"] && !exported["S3_ACCESS_KEY_ID"],
    );
  }

  /** Those that are set, with the winner first. */
  find(...names: string[]): Found[] {
    const found = names.flatMap((name) => {
      const value = this.#all[name];
      const isOfFile = !this.#exported[name];
      return value ? [{ value, source: isOfFile ? `${name} in a .env file` : name, isOfFile }] : [];
    });
    return this.isFileOverridden ? found.sort((a, b) => Number(a.isOfFile) - Number(b.isOfFile)) : found;
  }
}

/** A profile gives the store only if variables give no keys, so that it cannot move existing backups. Throws CONFIG. */
export function s3Settings(
  flags: S3Flags,
  all: Variables,
  exported: Variables,
  profile: AwsProfile | null = null,
): S3Settings {
  const variables = new S3Variables(all, exported);
  const warnings: string[] = [];
  const keys = keysOf(variables, profile, warnings);
  const general = variables.find("AWS_ENDPOINT_URL");
  const own = [...(flags.isEndpointOfVariable ? general : []), ...variables.find(...ENDPOINT_VARIABLES), ...general];
  const stores = [...own];
  if (profile?.endpoint)
    stores.push({ value: profile.endpoint, source: `the profile ${profile.name}`, isOfFile: false });
  const [chosen] = keys === null ? stores : own;
  const named = flags.s3Endpoint ?? chosen?.value;
  const regions = flags.s3Region ? [] : variables.find(...REGION_VARIABLES);
  const region = flags.s3Region || regions[0]?.value || (keys === null && profile?.region) || regionOf(named);
  if (!/^[\w.:-]+$/.test(region)) throw new EnvelopeError("CONFIG", `${JSON.stringify(region)} is not a region of S3`);
  const address = named ?? `s3.${region}.${DOMAINS.find(([start]) => region.startsWith(start))![1]}`;
  const endpoint = urlOf(address);
  if (endpoint === null || !/^https?:$/.test(endpoint.protocol)) {
    throw new EnvelopeError("CONFIG", `the endpoint of S3 must be a URL like https://host:port, but is ${address}`);
  }
  if (stores.length > 0 && (flags.s3Endpoint === undefined || flags.isEndpointOfVariable)) {
    const used = chosen ?? { value: address, source: "the default", isOfFile: false };
    warnings.push(...storeWarnings([used, ...stores], variables));
  }
  warnings.push(...disagreement("region", regions));
  return { endpoint, region, keys, warnings };
}

function keysOf(variables: S3Variables, profile: AwsProfile | null, warnings: string[]): S3Keys | null {
  const find = (name: string): Found[] =>
    variables
      .find(`S3_${name}`, `AWS_${name}`)
      .filter(({ isOfFile }) => !(isOfFile && variables.isFileOverridden))
      .map((found) => ({ ...found, value: found.value.trim() }));
  const ids = find("ACCESS_KEY_ID");
  const [id] = ids;
  const [secret] = find("SECRET_ACCESS_KEY");
  const [named] = variables.find("AWS_PROFILE");
  if (id === undefined && secret === undefined) {
    // Amazon's provider would continue with the role of the machine.
    if (named !== undefined && profile === null)
      throw new EnvelopeError("CONFIG", `${named.source} names the profile ${named.value}, which does not exist`);
    if (named?.isOfFile) warnings.push(`the profile is ${shown(named)}, which Amazon's tools ignore`);
    return null;
  }
  if (!id?.value || !secret?.value) throw new EnvelopeError("CONFIG", NEEDS_CREDENTIALS);
  if (named !== undefined) warnings.push(`the profile ${shown(named)} is not used, because ${id.source} is set`);
  const tokens = find("SESSION_TOKEN");
  const ownerOf = ({ source }: Found): string | undefined =>
    ids.find((one) => one.source === source.replace("SESSION_TOKEN", "ACCESS_KEY_ID"))?.value;
  const stray = tokens.find((one) => ownerOf(one) === undefined);
  const token = tokens.find((one) => ownerOf(one) === id.value) ?? (id.value.startsWith(TEMPORARY_KEY) ? stray : null);
  if (!token && stray) warnings.push(`${stray.source} is not sent, because the keys are from ${id.source}`);
  return { accessKeyId: id.value, secretAccessKey: secret.value, sessionToken: token?.value ?? "" };
}

/** The first store is the one in use. Amazon's tools have another order, so the user may expect any of them. */
function storeWarnings(given: readonly Found[], variables: S3Variables): string[] {
  const stores = given.map((found) => {
    const url = urlOf(found.value);
    return { ...found, value: url === null ? "an invalid URL" : url.origin + url.pathname.replace(/\/+$/, "") };
  });
  const conflict = disagreement("store", stores);
  if (conflict.length > 0) return conflict;
  const used = `the store of S3 is ${shown(stores[0]!)}, which Amazon's tools ignore`;
  if (stores.every(({ isOfFile }) => isOfFile)) return [`${used}; export the variable if that is intended`];
  const [ignoring] = variables.find("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS");
  return ignoring?.value.toLowerCase() === "true" ? [`${used} because of ${ignoring.source}`] : [];
}

function disagreement(what: string, [used, ...rest]: readonly Found[]): string[] {
  const others = rest.filter(({ value }) => value !== used?.value).map(shown);
  if (used === undefined || others.length === 0) return [];
  return [`the ${what} of S3 is ${shown(used)}, and not ${others.join(" or ")}; Amazon's tools may choose differently`];
}

function shown({ value, source }: Found): string {
  return `${value} from ${source}`;
}

function urlOf(address: string): URL | null {
  return URL.parse(address.includes("://") ? address : `https://${address}`);
}

/** The environment without the variables that Bun has loaded from the `.env` files of the current directory. */
export function exportedVariables(): Variables {
  // A bundler would replace `process.env.NODE_ENV` by its value at the time of the build.
  const { NODE_ENV } = process.env;
  const mode = NODE_ENV || "development";
  const written = [".env", `.env.${mode}`, ".env.local", `.env.${mode}.local`].flatMap((file) =>
    Object.entries(parseEnv(nullOn("any", () => readFileSync(file, "utf8")) ?? "")),
  );
  // A variable may be both exported and in a file. Linux keeps the environment with which the process began.
  const initial = new Set(nullOn("any", () => readFileSync("/proc/self/environ", "utf8"))?.split("\0"));
  // Bun expands references to other variables, so such a value differs from its text.
  const loaded = written
    .filter(([name]) => !initial.has(`${name}=${process.env[name]}`))
    .filter(([name, value]) => process.env[name] === value || value?.includes("$"));
  return { ...process.env, ...Object.fromEntries(loaded.map(([name]) => [name, undefined])) };
}

/** Amazon's endpoints contain their region. Most other stores accept any. */
function regionOf(endpoint: string | undefined): string {
  if (endpoint !== undefined && !DOMAINS.some(([, domain]) => endpoint.includes(`.${domain}`))) return "auto";
  return /[.-]((?:eusc|[a-z]{2})(?:-[a-z]+)+-\d+)\./.exec(endpoint ?? "")?.[1] ?? "us-east-1";
}
