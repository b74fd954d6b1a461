/** The choice of a page's bucket. */
import type { VNode } from "preact";
import { go } from "../address.ts";
import { Choice } from "./forms.tsx";

interface BucketChoiceProps {
  readonly page: string;
  /** An address may name one that is not among `names`. */
  readonly bucket: string;
  readonly names: readonly string[];
}

export function BucketChoice({ page, bucket, names }: BucketChoiceProps): VNode {
  const options = [...new Set([...names, bucket])];
  return <Choice label="Bucket" value={bucket} options={options} onChange={(other) => go(page, { bucket: other })} />;
}
