/** The methods of envelopedb.proto for the schemas of a bucket. Main thread only. */
import { addSchema, checkValues, disableSchema, listSchemas } from "./schemas.ts";
import type { CallerOf, Methods } from "../../../server/grpc/database-service.ts";

type SchemaMethods = Pick<Methods, "addSchema" | "listSchemas" | "disableSchema" | "checkSchema">;

export function schemaMethods(callerOf: CallerOf): SchemaMethods {
  return {
    addSchema: async ({ bucket, json }, context) => ({
      version: await callerOf(context).admin(addSchema, bucket, json, 0),
    }),
    async listSchemas({ bucket }, context) {
      const versions = await callerOf(context).admin(listSchemas, bucket, null);
      return { versions: versions.map(({ version, json, isEnforced }) => ({ version, json, enforced: isEnforced })) };
    },
    async disableSchema({ bucket }, context) {
      await callerOf(context).admin(disableSchema, bucket, false);
      return {};
    },
    async checkSchema({ bucket, version, json, cursor }, context) {
      const page = await callerOf(context).admin(checkValues, bucket, { version, json: json || null, cursor });
      return { ...page, violations: [...page.violations] };
    },
  };
}
