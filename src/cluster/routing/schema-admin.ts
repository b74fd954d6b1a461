/** Changes and reads the schemas of buckets. writes/schema-gate.ts enforces them. Main thread only. */
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { encodeWhole, type ValueOf } from "../../core/bytes/message-fields.ts";
import { CATALOG_SHARD } from "../../core/ids.ts";
import { gather } from "../../core/waiting.ts";
import { CommandType } from "../../record/command-format.ts";
import { type Done, errorAmong, errorResult, isError, type Result } from "../../record/result.ts";
import { CHANGE_SCHEMA, keptVersions, schemaKey } from "../../record/system/schema-format.ts";
import { Feature } from "../api/features.ts";
import type { NodeQuestions } from "../peers/node-questions.ts";
import type { Dispatcher, RoutingParts } from "./dispatcher.ts";

const TOPIC = "schema";
const NOT_UPGRADED = errorResult("INVALID_ARGUMENT", "nodes of an older version have no schemas: upgrade them first");
const UNREAD = errorResult("UNKNOWN_OUTCOME", "the schema is stored, but not yet in every shard; it is being finished");

export interface SchemaVersion {
  readonly version: number;
  readonly json: string;
  readonly isEnforced: boolean;
}

export class SchemaAdmin {
  readonly #node: RoutingParts & { readonly questions: NodeQuestions };
  readonly #dispatcher: Dispatcher;

  constructor(node: RoutingParts & { readonly questions: NodeQuestions }, dispatcher: Dispatcher) {
    this.#node = node;
    this.#dispatcher = dispatcher;
    node.questions.serveLater(TOPIC, (name, done) => dispatcher.buckets.lookUp(String(name), () => done(true)));
  }

  /** Result: integer, the newest version. Every shard has the change by then. */
  change(name: string, change: ValueOf<typeof CHANGE_SCHEMA>, done: Done): void {
    const { features, questions, catalog } = this.#node;
    const { buckets } = this.#dispatcher;
    if (!features.isAgreed(Feature.schemas)) return done(NOT_UPGRADED);
    const value = encodeWhole(CHANGE_SCHEMA, change);
    this.#dispatcher.command(CATALOG_SHARD, CommandType.changeSchema, utf8(name), value, (result) => {
      if (isError(result)) return done(result);
      const spread = (): void =>
        buckets.settings.ensure(catalog.ref(name), (sent) => done(isError(sent) ? UNREAD : result));
      // If a node misses this question, leaders turn some of its writes away until it has learned the schema.
      buckets.lookUp(name, (found) => (isError(found) ? done(UNREAD) : questions.askAll(TOPIC, name, spread)));
    });
  }

  /** The kept versions in ascending order, or only the wanted one. */
  versions(name: string, wanted: number | "all" | "newest", done: (found: SchemaVersion[] | Result) => void): void {
    this.#dispatcher.buckets.lookUp(name, (found) => {
      if (isError(found)) return done(found);
      const { seed, schema } = this.#node.catalog.ref(name);
      const only = wanted === "newest" ? schema?.version : wanted;
      const numbers = keptVersions(schema).filter((version) => only === "all" || version === only);
      const versionOf = (result: Result, at: number): SchemaVersion[] => {
        const version = numbers[at]!;
        const isEnforced = version === schema?.version && schema.text !== null;
        return result.kind === "version" ? [{ version, json: text(result.value), isEnforced }] : [];
      };
      gather<Result>(
        numbers.length,
        (at, answer) =>
          this.#dispatcher.get(CATALOG_SHARD, schemaKey(seed, numbers[at]!), (result) =>
            answer(result.kind === "version" ? { ...result, kind: "version", value: result.value.slice() } : result),
          ),
        (results) => done(errorAmong(results) ?? results.flatMap(versionOf)),
      );
    });
  }
}
