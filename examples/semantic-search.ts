/**
 * Finds articles by their meaning instead of their words. A small model turns each text into a vector on this machine.
 * The first run downloads it from Hugging Face (23 MB).
 *
 *   bun add envelopedb @huggingface/transformers
 *   bun semantic-search.ts "I can't get into my account" [TOPIC]
 */
import { pipeline } from "@huggingface/transformers";
import { open } from "envelopedb";

interface Article {
  topic: string;
  text: string;
  embedding: number[];
}

const ARTICLES = [
  ["reset", "account", "Reset a forgotten password to log in again."],
  ["close", "account", "Delete your profile and all personal data."],
  ["refund", "billing", "Get a refund for an order that you have returned."],
  ["card", "billing", "Change the credit card that we charge each month."],
  ["track", "shipping", "Track a parcel that has not arrived yet."],
  ["abroad", "shipping", "Customs fees for deliveries to other countries."],
] as const;

const [question = "I want my money back", topic] = process.argv.slice(2);
const model = await pipeline("feature-extraction", "Xenova/all-MiniLM-L6-v2", { dtype: "q8" });

async function embed(text: string): Promise<number[]> {
  const { data } = await model(text, { pooling: "mean", normalize: true });
  return Array.from(data as Float32Array);
}

await using db = await open({ path: "./semantic-search-data" });
await db.buckets.create("articles", { ifAbsent: true });
const articles = db.bucket<Article>("articles");
await articles.indexes.create("byMeaning", {
  fields: { topic: "string", embedding: { type: "vector", dimensions: 384, metric: "cosine" } },
});

for (const [key, topic, text] of ARTICLES) {
  if (!(await articles.has(key))) await articles.put(key, { topic, text, embedding: await embed(text) });
}

const where = topic === undefined ? {} : { topic };
for (const { distance, value } of await articles.nearest("embedding", await embed(question), { k: 3, where })) {
  console.log(`${distance.toFixed(2)}  ${value.text}`);
}
