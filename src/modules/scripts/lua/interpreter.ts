/** Executes the instructions of one frame, until another frame takes over or a checkpoint is due. */
import { unreachable } from "../../../core/assert.ts";
import { LuaError } from "./errors.ts";
import { Cell, Closure, type Environment, type LuaFrame, NO_VALUES, type Results, type Task } from "./functions.ts";
import { type Instruction, Op, type Ops } from "./instructions.ts";
import { meter, spend, spendOnBytes } from "./meter.ts";
import { toNumber } from "./numbers.ts";
import { concatenated, modulo, operate, power } from "./operators.ts";
import { LuaTable } from "./table.ts";
import { isTrue, type Value } from "./values.ts";

const READ_ONLY_VARIABLE = "Attempt to modify a variable of a loaded library: keep state in keys";
const LOOP_PARTS = ["initial value", "limit", "step"];

/** The machine's ways to change the current frame. */
export interface Control {
  readonly environment: Environment;
  /** True: the call is complete, and the current frame has its results. */
  call(callee: Value, args: readonly Value[], isTail: boolean): boolean;
  enterOperator(task: Task): void;
  leave(results: Results): void;
}

/** The cases are literals, because only those become a jump table. `break` leads to the long way of an operator. */
// biome-ignore lint/complexity/noExcessiveLinesPerFunction: one short case for each instruction
export function interpret(frame: LuaFrame, machine: Control): void {
  const { registers } = frame;
  const { code, inner } = frame.prototype;
  while (--meter.steps >= 0) {
    const instruction = code[frame.next++]!;
    const { op, a, b, c } = instruction;
    switch (op) {
      case 0 satisfies Ops["move"]:
        registers[a] = registers[b];
        continue;
      case 1 satisfies Ops["newCell"]:
        registers[a] = new Cell(registers[a]);
        continue;
      case 2 satisfies Ops["getCell"]:
        registers[a] = (registers[b] as Cell).value;
        continue;
      case 3 satisfies Ops["setCell"]:
        if ((registers[a] as Cell).isReadOnly) throw new LuaError(READ_ONLY_VARIABLE);
        (registers[a] as Cell).value = registers[b];
        continue;
      case 4 satisfies Ops["globals"]:
        registers[a] = machine.environment.globals;
        continue;
      case 5 satisfies Ops["get"]: {
        const table = registers[b];
        if (!(table instanceof LuaTable)) break;
        const value = table.getAt(registers[c], instruction);
        if (value === undefined && table.metatable !== undefined) break;
        registers[a] = value;
        continue;
      }
      case 6 satisfies Ops["set"]: {
        const table = registers[b];
        if (!(table instanceof LuaTable) || table.metatable !== undefined || table.isReadOnly) break;
        table.set(registers[c], registers[a]);
        continue;
      }
      case 7 satisfies Ops["newTable"]:
        registers[a] = new LuaTable(listed(frame, instruction));
        continue;
      case 8 satisfies Ops["setItems"]:
        (registers[a] as LuaTable).setItems(b, listed(frame, instruction));
        continue;
      case 9 satisfies Ops["closure"]:
        registers[a] = new Closure(inner[b]!, listed(frame, instruction));
        continue;
      case 10 satisfies Ops["add"]: {
        const x = registers[b];
        const y = registers[c];
        if (typeof x !== "number" || typeof y !== "number") break;
        registers[a] = x + y;
        continue;
      }
      case 11 satisfies Ops["subtract"]: {
        const x = registers[b];
        const y = registers[c];
        if (typeof x !== "number" || typeof y !== "number") break;
        registers[a] = x - y;
        continue;
      }
      case 12 satisfies Ops["multiply"]: {
        const x = registers[b];
        const y = registers[c];
        if (typeof x !== "number" || typeof y !== "number") break;
        registers[a] = x * y;
        continue;
      }
      case 13 satisfies Ops["divide"]: {
        const x = registers[b];
        const y = registers[c];
        if (typeof x !== "number" || typeof y !== "number") break;
        registers[a] = x / y;
        continue;
      }
      case 14 satisfies Ops["modulo"]: {
        const x = registers[b];
        const y = registers[c];
        if (typeof x !== "number" || typeof y !== "number") break;
        registers[a] = modulo(x, y);
        continue;
      }
      case 15 satisfies Ops["power"]: {
        const x = registers[b];
        const y = registers[c];
        if (typeof x !== "number" || typeof y !== "number") break;
        registers[a] = power(x, y);
        continue;
      }
      case 16 satisfies Ops["concat"]: {
        const text = concatenated(registers[b], registers[c]);
        if (text === undefined) break;
        registers[a] = text;
        continue;
      }
      case 17 satisfies Ops["equal"]: {
        const x = registers[b];
        if (typeof x === "string") spendOnBytes(x.length);
        else if (x instanceof LuaTable && x.metatable !== undefined) break;
        registers[a] = x === registers[c];
        continue;
      }
      case 18 satisfies Ops["less"]: {
        const x = registers[b];
        const y = registers[c];
        if (typeof x !== "number" || typeof y !== "number") break;
        registers[a] = x < y;
        continue;
      }
      case 19 satisfies Ops["lessOrEqual"]: {
        const x = registers[b];
        const y = registers[c];
        if (typeof x !== "number" || typeof y !== "number") break;
        registers[a] = x <= y;
        continue;
      }
      case 20 satisfies Ops["negate"]: {
        const x = registers[b];
        if (typeof x !== "number") break;
        registers[a] = -x;
        continue;
      }
      case 21 satisfies Ops["not"]:
        registers[a] = !isTrue(registers[b]);
        continue;
      case 22 satisfies Ops["length"]: {
        const x = registers[b];
        if (typeof x !== "string" && !(x instanceof LuaTable)) break;
        registers[a] = x.length;
        continue;
      }
      case 23 satisfies Ops["jump"]:
        frame.next = c;
        continue;
      case 24 satisfies Ops["jumpIf"]:
        if (isTrue(registers[a])) frame.next = c;
        continue;
      case 25 satisfies Ops["jumpUnless"]:
        if (!isTrue(registers[a])) frame.next = c;
        continue;
      case 26 satisfies Ops["forPrepare"]:
        prepareLoop(registers, a);
        frame.next = c;
        continue;
      case 27 satisfies Ops["forNumbers"]:
        if (stepLoop(registers, a)) frame.next = c;
        continue;
      case 28 satisfies Ops["forIn"]:
        registers[a + 2] = registers[a + 3];
        if (registers[a + 2] !== undefined) frame.next = c;
        continue;
      case 29 satisfies Ops["call"]:
      case 30 satisfies Ops["tailCall"]:
        if (machine.call(registers[b], listed(frame, instruction), op === Op.tailCall)) continue;
        return;
      case 31 satisfies Ops["varargs"]:
        frame.receive(frame.varargs);
        continue;
      case 32 satisfies Ops["return"]:
        return machine.leave(listed(frame, instruction));
      default:
        unreachable(op);
    }
    return machine.enterOperator(operate(instruction, registers, machine.environment));
  }
}

function listed(frame: LuaFrame, { list, isOpen }: Instruction): Value[] {
  const { registers, open } = frame;
  // An array literal is allocated inline.
  if (!isOpen && list.length === 1) return [registers[list[0]!]];
  if (!isOpen && list.length === 2) return [registers[list[0]!], registers[list[1]!]];
  if (!isOpen && list.length === 3) return [registers[list[0]!], registers[list[1]!], registers[list[2]!]];
  const values = new Array<Value>(list.length);
  for (let i = 0; i < list.length; i++) values[i] = registers[list[i]!];
  if (isOpen) {
    for (let i = 0; i < open.length; i++) values.push(open[i]);
    frame.open = NO_VALUES;
  }
  spend(values.length);
  return values;
}

function prepareLoop(registers: Value[], first: number): void {
  for (let i = 0; i < LOOP_PARTS.length; i++) {
    registers[first + i] = toNumber(registers[first + i]);
    if (registers[first + i] === undefined) throw new LuaError(`'for' ${LOOP_PARTS[i]} must be a number`);
  }
  (registers[first] as number) -= registers[first + 2] as number;
}

function stepLoop(registers: Value[], first: number): boolean {
  const limit = registers[first + 1] as number;
  const step = registers[first + 2] as number;
  const counter = (registers[first] as number) + step;
  registers[first] = counter;
  registers[first + 3] = counter;
  return step > 0 ? counter <= limit : counter >= limit;
}
