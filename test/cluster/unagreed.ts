import { spyOn } from "bun:test";
import { FeatureAgreement } from "../../src/cluster/members/feature-agreement.ts";

/** The nodes of this process behave as during a rolling upgrade, until the result is disposed of. */
export function unagreed(feature: number): Disposable {
  const { isAgreed } = FeatureAgreement.prototype;
  return spyOn(FeatureAgreement.prototype, "isAgreed").mockImplementation(function (asked) {
    return asked !== feature && isAgreed.call(this, asked);
  });
}
