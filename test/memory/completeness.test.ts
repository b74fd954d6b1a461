/** Every command, route and request has an example, whose memory examples.long.test.ts measures. */
import { expect, test } from "bun:test";
import { allRoutes } from "../../src/server/routes.ts";
import { RequestType } from "../../src/wire/binary-request-format.ts";
import { claimed } from "./claims.ts";
import {
  COMMAND_EXAMPLES,
  commandNames,
  EMPTYING_EXAMPLES,
  RESTORING_EXAMPLES,
  subjectOf,
} from "./command-examples.ts";
import { requestExamples, routeExamples } from "./port-examples.ts";
import { HTTP_MODULES } from "../../src/node/http-modules.ts";

const NO_DATA = { bucket: "", keys: [], since: "" };
const distinct = (names: readonly string[]): string[] => [...new Set(names)].sort();

test("each command has its largest example in command-examples.ts", () => {
  const examples = [...claimed(COMMAND_EXAMPLES), ...claimed(EMPTYING_EXAMPLES)];
  expect(distinct(examples.map(([, example]) => subjectOf(example).name))).toEqual(distinct(commandNames()));
});

test("each route has its largest example in port-examples.ts", () => {
  const routes = claimed(routeExamples(NO_DATA)).map(([, [route]]) => route);
  expect(distinct(routes)).toEqual(
    distinct(allRoutes(HTTP_MODULES.routes).map(({ method, path }) => `${method} ${path}`)),
  );
});

test("each request has its largest example in port-examples.ts", () => {
  const types = claimed(requestExamples(NO_DATA)).map(([, requests]) => requests.at(-1).type);
  expect(distinct(types)).toEqual(distinct(Object.keys(RequestType)));
});

test("nothing that names a key is excused as control, except for the commands of a restore", () => {
  const usesKeys = (example: string): boolean => {
    const { name, row } = subjectOf(example);
    return !name.endsWith(" help") && (row.keys[0] !== 0 || row.findKeys !== undefined || row.isScript || row.isRead);
  };
  expect(COMMAND_EXAMPLES.control.filter(usesKeys)).toEqual(RESTORING_EXAMPLES);
  expect(routeExamples(NO_DATA).control.filter(([route]) => route.includes("/keys"))).toEqual([]);
  const keyFields = ["key", "keys", "prefix", "operation", "operations"];
  const { control } = requestExamples(NO_DATA);
  expect(control.filter((requests) => keyFields.some((field) => field in requests.at(-1)))).toEqual([]);
});
