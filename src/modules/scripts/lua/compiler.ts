/**
 * Compiles Lua source to instructions for machine.ts. The result is data: no part of a script ever becomes code of the
 * host.
 */
import { unreachable } from "../../../core/assert.ts";
import { ExpressionCompiler, isMultiple } from "./expression-compiler.ts";
import { ALL, type Instruction, Op, type Prototype, Source } from "./instructions.ts";
import { parse } from "./parser.ts";
import type {
  Block,
  Branch,
  Expression,
  Expressions,
  ForLoop,
  FunctionSyntax,
  Statement,
  Target,
  Variable,
} from "./syntax.ts";

/** `chunk` names the source in messages. Throws a LuaError. */
export function compile(source: string, chunk: string): Prototype {
  return new Compiler(parse(source, chunk), new Source(chunk, source.length), 0).compile();
}

class Compiler extends ExpressionCompiler {
  /** The jumps out of the innermost loop. */
  #exits: Instruction[] = [];

  compile(): Prototype {
    const { upvalues, parameters, body } = this.syntax;
    for (const variable of upvalues) this.registers.set(variable, this.reserve());
    this.#declare(parameters, this.reserve(parameters.length));
    this.#block(body);
    this.emit(Op.return);
    return this.prototype;
  }

  protected compileInner(syntax: FunctionSyntax): Prototype {
    return new Compiler(syntax, this.prototype.source, this.depth).compile();
  }

  /** The registers of its locals stay reserved until the enclosing statement ends. */
  #block(statements: Block): void {
    for (const statement of statements) {
      const { top } = this;
      this.#statement(statement);
      if (statement.kind !== "local" && statement.kind !== "localFunction") this.top = top;
    }
  }

  #statement(statement: Statement): unknown {
    switch (statement.kind) {
      case "local":
        return this.#declare(statement.variables, this.#pushAll(statement.values, statement.variables.length));
      case "localFunction":
        this.#declare([statement.variable], this.#pushAll([], 1));
        return this.#assign([{ kind: "variable", variable: statement.variable, line: this.line }], [statement.value]);
      case "assign":
        return this.#assign(statement.targets, statement.values);
      case "call":
        return this.multiple(0, statement, 0);
      case "do":
        return this.#block(statement.body);
      case "if":
        return this.#if(statement.branches, statement.otherwise);
      case "while":
        return this.#loop(() => this.#while(statement));
      case "repeat":
        return this.#loop(() => this.#repeat(statement));
      case "forNumbers":
      case "forIn":
        return this.#loop(() => this.#for(statement, Op[statement.kind]));
      case "return":
        return this.#return(statement.values);
      case "break":
        return this.#exits.push(this.emit(Op.jump));
      default:
        return unreachable(statement);
    }
  }

  #declare(variables: readonly Variable[], first: number): void {
    for (const [i, variable] of variables.entries()) {
      this.registers.set(variable, first + i);
      if (variable.isCaptured) this.emit(Op.newCell, first + i);
    }
  }

  /** Evaluates all expressions, and leaves exactly `count` values in new registers. Returns the first. */
  #pushAll(values: Expressions, count: number): number {
    const first = this.top;
    for (const [i, value] of values.entries()) {
      if (i === values.length - 1 && i < count && isMultiple(value))
        this.multiple(this.reserve(count - i), value, count - i);
      else this.push(value);
    }
    while (this.top < first + count) this.emit(Op.move, this.reserve(), this.constant(undefined));
    this.top = first + count;
    return first;
  }

  #assign(targets: readonly Target[], values: Expressions): void {
    const only = targets.length === 1 && values.length === 1 ? targets[0]! : null;
    if (only?.kind === "variable" && !only.variable.isCaptured)
      return this.into(this.registers.get(only.variable)!, values[0]!);
    // In `i, t[i] = …` the key is the old i, so it is copied.
    const evaluate = (part: Expression): number => (only === null ? this.push(part) : this.operand(part));
    const stores = targets.map((target) => this.#storeTo(target, evaluate));
    const first = only === null ? this.#pushAll(values, targets.length) : this.operand(values[0]!);
    for (let i = stores.length - 1; i >= 0; i--) stores[i]!(first + i);
  }

  #storeTo(target: Target, evaluate: (part: Expression) => number): (value: number) => void {
    if (target.kind === "variable") {
      const { variable } = target;
      return (value) => this.emit(variable.isCaptured ? Op.setCell : Op.move, this.registers.get(variable), value);
    }
    const object = target.kind === "global" ? this.pushGlobals() : evaluate(target.object);
    const key = target.kind === "global" ? this.constant(target.name) : evaluate(target.key);
    const names = target.kind === "global" ? [] : [this.nameOf(target.object)];
    return (value) => Object.assign(this.emit(Op.set, value, object, key), { names, resultCount: 0 });
  }

  #if(branches: readonly Branch[], otherwise: Block): void {
    const { top } = this;
    const ends = branches.map(({ condition, body }) => {
      const skip = this.emit(Op.jumpUnless, this.operand(condition));
      this.#block(body);
      const end = this.emit(Op.jump);
      this.land(skip);
      this.top = top;
      return end;
    });
    this.#block(otherwise);
    for (const end of ends) this.land(end);
  }

  #loop(emitLoop: () => void): void {
    const outer = this.#exits;
    this.#exits = [];
    emitLoop();
    for (const exit of this.#exits) this.land(exit);
    this.#exits = outer;
  }

  #while({ condition, body }: Branch): void {
    const start = this.prototype.code.length;
    this.#exits.push(this.emit(Op.jumpUnless, this.operand(condition)));
    this.#block(body);
    this.emit(Op.jump, 0, 0, start);
  }

  #repeat({ condition, body }: Branch): void {
    const start = this.prototype.code.length;
    this.#block(body);
    this.emit(Op.jumpUnless, this.operand(condition), 0, start);
  }

  #for({ variables, values, body }: ForLoop, op: Op): void {
    const state = this.#pushAll(values, 3);
    const entry = this.emit(op === Op.forIn ? Op.jump : Op.forPrepare, state);
    const start = this.prototype.code.length;
    this.#declare(variables, this.reserve(variables.length));
    this.#block(body);
    this.land(entry);
    this.line = entry.line;
    if (op === Op.forIn) {
      Object.assign(this.emit(Op.call, state + 3, state), {
        list: [state + 1, state + 2],
        resultCount: variables.length,
      });
    }
    this.emit(op, state, 0, start);
  }

  #return(values: Expressions): void {
    const [first] = values;
    const isTailCall = values.length === 1 && first?.kind === "call";
    if (isTailCall) this.multiple(0, first, ALL, Op.tailCall);
    const results = isTailCall ? { isOpen: true } : this.list(values);
    Object.assign(this.emit(Op.return), results);
  }
}
