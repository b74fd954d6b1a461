/** Lets the nodes of this process act as if a member ran an older release. */
import { spyOn } from "bun:test";
import { FeatureAgreement } from "../../src/cluster/members/feature-agreement.ts";

/** The feature is not agreed until the result is disposed of. */
export function withoutFeature(lacking: number): Disposable {
  const { isAgreed } = FeatureAgreement.prototype;
  return spyOn(FeatureAgreement.prototype, "isAgreed").mockImplementation(function (feature) {
    return feature !== lacking && isAgreed.call(this, feature);
  });
}
