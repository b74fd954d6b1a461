/** Amazon's profiles and roles, through Amazon's own packages, which are loaded only when they are needed. */
import { EnvelopeError, messageOf } from "../../../core/errors.ts";
import { type AwsProfile, NEEDS_CREDENTIALS, type S3Keys } from "./s3-settings.ts";

const ANSWER_MS_MAX = 60_000;
const STS_SILENCE_MS_MAX = 10_000;

/** Returns the present keys. It asks for new ones if S3 has `refused` those. Throws UNAVAILABLE. */
export type KeySupply = (refused?: S3Keys) => Promise<S3Keys>;

/** The profile that AWS_PROFILE names, or the default one. Null if Amazon's files do not have it. */
export async function readProfile(): Promise<AwsProfile | null> {
  const { getProfileName, parseKnownFiles } = await import("@smithy/core/config");
  const name = getProfileName({});
  const sections = await parseKnownFiles({ ignoreCache: true });
  const profile = sections[name];
  if (profile === undefined) return null;
  const endpoint = sections[`services.${profile["services"]}`]?.["s3.endpoint_url"] ?? profile["endpoint_url"];
  const ignores = process.env["AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"] || profile["ignore_configured_endpoint_urls"];
  return { name, region: profile["region"], endpoint: ignores?.toLowerCase() === "true" ? undefined : endpoint };
}

/** The keys of a profile or a role, which are renewed before they expire. Throws CONFIG if there are none now. */
export async function providedKeys(region: string): Promise<KeySupply> {
  const { defaultProvider } = await import("@aws-sdk/credential-provider-node");
  const newProvider = (): ReturnType<typeof defaultProvider> =>
    defaultProvider({
      ignoreCache: true,
      clientConfig: { requestHandler: { requestTimeout: STS_SILENCE_MS_MAX, throwOnRequestTimeout: true } },
      ...(region !== "auto" && { parentClientConfig: { region } }),
    });
  let provider = newProvider();
  let present: S3Keys | null = null;
  const supply: KeySupply = async (refused) => {
    // Requests that fail together cause one renewal.
    if (refused !== undefined && refused.sessionToken === present?.sessionToken) {
      provider = newProvider();
      present = null;
    }
    try {
      const { accessKeyId, secretAccessKey, sessionToken = "" } = await inTime(provider());
      present = { accessKeyId, secretAccessKey, sessionToken };
      return present;
    } catch (cause) {
      provider = newProvider();
      throw new EnvelopeError("UNAVAILABLE", `no profile or role gives credentials for S3: ${messageOf(cause)}`);
    }
  };
  await supply().catch((cause) => {
    throw new EnvelopeError("CONFIG", `${NEEDS_CREDENTIALS} (${messageOf(cause)})`);
  });
  return supply;
}

function inTime<Result>(work: Promise<Result>): Promise<Result> {
  const late = Promise.withResolvers<never>();
  const timer = setTimeout(() => late.reject(new Error(`no answer in ${ANSWER_MS_MAX / 1000} s`)), ANSWER_MS_MAX);
  return Promise.race([work, late.promise]).finally(() => clearTimeout(timer));
}
