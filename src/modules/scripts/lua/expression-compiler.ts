/** Emits the instructions of one function's expressions, and assigns its registers like a stack. */
import { unreachable } from "../../../core/assert.ts";
import { LuaError } from "./errors.ts";
import { ALL, type Instruction, Op, type Prototype, type Source } from "./instructions.ts";
import { OBJECT_BYTES, SLOT_BYTES } from "./meter.ts";
import type { Constant, Expression, ExpressionOf, Expressions, FunctionSyntax, Variable } from "./syntax.ts";

/** Chains such as `a + b + c` are deep trees, which the parser's limit does not see. */
const DEPTH_MAX = 1000;
/** Items of a constructor that are in registers at the same time. */
const ITEMS_AT_ONCE = 50;
const NAME_BYTES_MAX = 80;
const NOTHING: readonly never[] = [];
const UNARY: Readonly<Record<string, Op>> = { "-": Op.negate, not: Op.not, "#": Op.length };
const BINARY: Readonly<Record<string, Op>> = {
  "+": Op.add,
  "-": Op.subtract,
  "*": Op.multiply,
  "/": Op.divide,
  "%": Op.modulo,
  "^": Op.power,
  "..": Op.concat,
  "==": Op.equal,
  "~=": Op.equal,
  "<": Op.less,
  ">": Op.less,
  "<=": Op.lessOrEqual,
  ">=": Op.lessOrEqual,
};

type Multiple = ExpressionOf<"call" | "varargs">;

export function isMultiple(expression: Expression | undefined): expression is Multiple {
  return expression?.kind === "call" || expression?.kind === "varargs";
}

export abstract class ExpressionCompiler {
  protected readonly prototype: Prototype;
  protected readonly syntax: FunctionSyntax;
  protected readonly registers = new Map<Variable, number>();
  /** The first free register. */
  protected top: number;
  protected line = 1;
  protected depth: number;

  constructor(syntax: FunctionSyntax, source: Source, depth: number) {
    const { constants, parameters, isVariadic } = syntax;
    this.syntax = syntax;
    this.depth = depth;
    this.top = constants.size;
    const template = [...constants.keys()];
    this.prototype = {
      code: [],
      inner: [],
      template,
      firstUpvalue: this.top,
      parameterCount: parameters.length,
      isVariadic,
      source,
    };
  }

  protected abstract compileInner(syntax: FunctionSyntax): Prototype;

  protected emit(op: Op, a = 0, b = 0, c = 0): Instruction {
    const instruction = {
      op,
      a,
      b,
      c,
      resultCount: 1,
      list: NOTHING,
      isOpen: false,
      place: 0,
      line: this.line,
      names: NOTHING,
    };
    this.prototype.source.ownBytes += OBJECT_BYTES;
    this.prototype.code.push(instruction);
    return instruction;
  }

  /** Makes a jump lead to the next instruction that is emitted. */
  protected land(jump: Instruction): void {
    jump.c = this.prototype.code.length;
  }

  protected reserve(count = 1): number {
    const { template } = this.prototype;
    this.top += count;
    while (template.length < this.top) template.push(undefined);
    return this.top - count;
  }

  protected constant(value: Constant): number {
    this.prototype.source.ownBytes += 4 * SLOT_BYTES;
    return this.syntax.constants.get(value)!;
  }

  /** A register with the value: that of a constant or a plain local, else a new one. */
  protected operand(expression: Expression): number {
    this.line = expression.line;
    if (expression.kind === "constant") return this.constant(expression.value);
    if (expression.kind === "variable" && !expression.variable.isCaptured)
      return this.registers.get(expression.variable)!;
    return this.push(expression);
  }

  protected push(expression: Expression): number {
    const register = this.reserve();
    this.into(register, expression);
    return register;
  }

  protected pushGlobals(): number {
    return this.emit(Op.globals, this.reserve()).a;
  }

  /** The target is written after all operands are read, so the expression may use it. */
  protected into(target: number, expression: Expression): void {
    const { top } = this;
    this.line = expression.line;
    if (++this.depth > DEPTH_MAX) {
      throw new LuaError(`${this.prototype.source.chunk}:${this.line}: chunk has too many syntax levels`, 0);
    }
    this.#compile(target, expression);
    this.depth -= 1;
    this.top = top;
  }

  protected list(expressions: Expressions): Pick<Instruction, "list" | "isOpen"> {
    const last = expressions.at(-1);
    const isOpen = isMultiple(last);
    const list = (isOpen ? expressions.slice(0, -1) : expressions).map((expression) => this.operand(expression));
    if (isOpen) this.multiple(0, last, ALL);
    return { list, isOpen };
  }

  protected multiple(target: number, expression: Multiple, resultCount: number, op: Op = Op.call): Instruction {
    if (expression.kind === "varargs") return Object.assign(this.emit(Op.varargs, target), { resultCount });
    const { top } = this;
    const { callee, method, args, line } = expression;
    const object = this.operand(callee);
    const called = method === null ? object : this.reserve();
    if (method !== null) this.emit(Op.get, called, object, this.constant(method)).names = [this.nameOf(callee)];
    const { list, isOpen } = this.list(args);
    this.line = line;
    this.top = top;
    return Object.assign(this.emit(op, target, called), {
      resultCount,
      isOpen,
      list: method === null ? list : [object, ...list],
      names: [method === null ? this.nameOf(callee) : named("method", method)],
    });
  }

  protected nameOf(expression: Expression): string | null {
    if (expression.kind === "parentheses") return this.nameOf(expression.inner);
    if (expression.kind === "global") return named("global", expression.name);
    if (expression.kind === "variable") {
      return named(this.syntax.upvalues.includes(expression.variable) ? "upvalue" : "local", expression.variable.name);
    }
    if (expression.kind !== "index") return null;
    const { key } = expression;
    return named("field", key.kind === "constant" && typeof key.value === "string" ? key.value : "?");
  }

  #compile(target: number, expression: Expression): unknown {
    switch (expression.kind) {
      case "constant":
        return this.emit(Op.move, target, this.constant(expression.value));
      case "variable":
        return this.emit(
          expression.variable.isCaptured ? Op.getCell : Op.move,
          target,
          this.registers.get(expression.variable),
        );
      case "global":
        return this.emit(Op.get, target, this.pushGlobals(), this.constant(expression.name));
      case "index":
        return this.#operation(Op.get, target, [expression.object, expression.key]);
      case "call":
      case "varargs":
        return this.multiple(target, expression, 1);
      case "function":
        return this.#closure(target, expression.syntax);
      case "table":
        return this.#table(target, expression);
      case "parentheses":
        return this.into(target, expression.inner);
      case "unary":
        return this.#operation(UNARY[expression.operator]!, target, [expression.operand]);
      case "binary":
        return this.#binary(target, expression);
      default:
        return unreachable(expression);
    }
  }

  #operation(op: Op, target: number, operands: Expressions, isSwapped = false): void {
    const { line } = this;
    const [b, c = b] = operands.map((operand) => this.operand(operand));
    this.line = line;
    this.emit(op, target, isSwapped ? c : b, isSwapped ? b : c).names = operands.map((operand) => this.nameOf(operand));
  }

  #binary(target: number, { operator, left, right }: ExpressionOf<"binary">): void {
    if (operator === "and" || operator === "or") {
      const value = this.push(left);
      const decided = this.emit(operator === "or" ? Op.jumpIf : Op.jumpUnless, value);
      this.into(value, right);
      this.land(decided);
      this.emit(Op.move, target, value);
      return;
    }
    this.#operation(BINARY[operator]!, target, [left, right], operator.startsWith(">"));
    if (operator === "~=") this.emit(Op.not, target, target);
  }

  #closure(target: number, syntax: FunctionSyntax): void {
    const place = this.prototype.inner.push(this.compileInner(syntax)) - 1;
    this.emit(Op.closure, target, place).list = syntax.upvalues.map((variable) => this.registers.get(variable)!);
  }

  #table(target: number, { fields }: ExpressionOf<"table">): void {
    if (fields.length <= ITEMS_AT_ONCE && fields.every(({ key }) => key === null)) {
      const items = this.list(fields.map(({ value }) => value));
      Object.assign(this.emit(Op.newTable, target), items);
      return;
    }
    const table = this.emit(Op.newTable, this.reserve()).a;
    let index = 1;
    for (const [i, { key, value }] of fields.entries()) {
      if (key === null) {
        const items = i === fields.length - 1 ? this.list([value]) : { list: [this.operand(value)] };
        Object.assign(this.emit(Op.setItems, table, index++), items);
      } else {
        const place = this.operand(key);
        this.emit(Op.set, this.operand(value), table, place);
      }
      this.top = table + 1;
    }
    this.emit(Op.move, target, table);
  }
}

function named(kind: string, name: string): string {
  return `${kind} '${name.slice(0, NAME_BYTES_MAX)}'`;
}
