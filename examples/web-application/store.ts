/** The data of a directory of members. It works on any `Database`: in this process, on a server or in a cluster. */
import { type Database, DuplicateError, type JobWorker } from "envelopedb";

export interface Member {
  name: string;
  email: string;
  country: string;
  joinedMs: number;
  passwordHash: string;
}

export interface Listing {
  search?: string | undefined;
  country?: string | undefined;
  after?: string | undefined;
  before?: string | undefined;
}

export type Store = Awaited<ReturnType<typeof openStore>>;

export const SESSION_MS = 7 * 24 * 3_600_000;
const PAGE_SIZE = 20;

/** Only the hash of a token is stored, so a leaked backup logs nobody in. */
function sessionKey(token: string): string {
  return Bun.SHA256.hash(token, "hex");
}

/** Creates what is missing, so it runs at every start. */
export async function openStore(db: Database) {
  // The buckets of a group share a shard, so a transaction over them takes one sync with any number of shards.
  // A unique index also needs a bucket in one shard.
  await db.buckets.create("members", { ifAbsent: true, group: "app" });
  await db.buckets.create("sessions", { ifAbsent: true, group: "app" });
  await db.buckets.create("queues", { ifAbsent: true, group: "app", queues: true });
  // A live query needs this setting. Unlike `create`, `alter` also gives it to a bucket that exists.
  await db.buckets.alter("members", { changes: "1h" });
  const members = db.bucket<Member>("members");
  const sessions = db.bucket<string>("sessions");
  const welcomes = db.queue<string>("welcome");

  await members.indexes.create("byEmail", { fields: { email: "string" }, unique: true });
  await members.indexes.create("byJoined", { fields: { joinedMs: "number" } });
  await members.indexes.create("byCountry", { fields: { country: "string", joinedMs: "number" } });
  await members.indexes.create("nameSearch", { fields: { name: "searchable" } });

  /** Returns the id of the new member, or undefined if the address is taken. */
  async function signUp(name: string, email: string, country: string, password: string): Promise<string | undefined> {
    const id = crypto.randomUUID();
    const passwordHash = await Bun.password.hash(password);
    const member = { name, email: email.toLowerCase(), country, joinedMs: Date.now(), passwordHash };
    try {
      await db.transaction(async (tx) => {
        await tx.bucket(members).put(id, member);
        await tx.queue(welcomes).add(id);
      });
      return id;
    } catch (error) {
      if (error instanceof DuplicateError) return undefined;
      throw error;
    }
  }

  /** Returns the id of the member, or undefined if the address or the password is wrong. */
  async function checkPassword(email: string, password: string): Promise<string | undefined> {
    const { entries } = await members.find({ where: { email: email.toLowerCase() }, limit: 1 });
    const [found] = entries;
    return found && (await Bun.password.verify(password, found.value.passwordHash)) ? found.key : undefined;
  }

  async function startSession(id: string): Promise<string> {
    const token = crypto.randomUUID();
    await sessions.put(sessionKey(token), id, { ttlMs: SESSION_MS });
    return token;
  }

  async function memberOfSession(token: string): Promise<Member | undefined> {
    const id = await sessions.get(sessionKey(token));
    return id === undefined ? undefined : members.get(id);
  }

  async function endSession(token: string): Promise<void> {
    await sessions.delete(sessionKey(token));
  }

  /** Await the query for its page, or call `live` to follow that page. */
  function list({ search, country, after, before }: Listing, signal?: AbortSignal) {
    const where = country ? { country } : {};
    const page = { limit: PAGE_SIZE, after, before, ...(signal && { signal }) };
    if (search) return members.find({ where: { ...where, $search: search }, orderBy: "$relevance", ...page });
    return members.find({ where, orderBy: "joinedMs", reverse: true, ...page });
  }

  /** The counts follow the search but not the country, because they are the links to the other countries. */
  function counts({ search }: Listing) {
    const where = search ? { $search: search } : {};
    return members.find({ where }).totals({ all: { count: true }, byCountry: { count: true, by: "country" } });
  }

  /** Starts a worker. A job whose worker fails or dies runs again, so `send` may be repeated. */
  function sendWelcomes(send: (member: Member) => Promise<void>): JobWorker {
    const welcome = async (id: string) => {
      const member = await members.get(id);
      if (member !== undefined) await send(member);
    };
    return welcomes.work((job) => welcome(job.value), { concurrency: 5, onError: (error) => console.error(error) });
  }

  return { signUp, checkPassword, startSession, memberOfSession, endSession, list, counts, sendWelcomes };
}
