/** Parses Lua 5.1 by recursive descent (reference manual, §8), with the limits and messages that users of Lua know. */
import { Lexer, type Token } from "./lexer.ts";
import type {
  Block,
  Branch,
  Constant,
  Expression,
  Field,
  FunctionSyntax,
  Statement,
  Target,
  Variable,
} from "./syntax.ts";

const LEVELS_MAX = 200;
const LOCALS_MAX = 200;
const UPVALUES_MAX = 60;
const BLOCK_ENDS = new Set(["end", "else", "elseif", "until", "<eof>"]);
const WORD_CONSTANTS = new Map(Object.entries({ nil: undefined, true: true, false: false }));
const UNARY = new Set(["not", "-", "#"]);
/** From weak to strong. The unary operators bind more strongly than all but the last. */
const BINARY = ["or", "and", "< > <= >= ~= ==", "..", "+ -", "* / %", "^"];
const PRECEDENCE = new Map(BINARY.flatMap((row, i) => row.split(" ").map((operator) => [operator, i + 1] as const)));
const UNARY_PRECEDENCE = BINARY.length - 1;

interface Scope {
  readonly syntax: FunctionSyntax;
  readonly outer: Scope | null;
  readonly visible: Variable[];
  loopDepth: number;
}

/** Throws a LuaError. */
export function parse(source: string, chunk: string): FunctionSyntax {
  return new Parser(new Lexer(source, chunk)).chunk();
}

function newScope(outer: Scope | null): Scope {
  const constants = new Map<Constant, number>([[undefined, 0]]);
  const syntax = { parameters: [], isVariadic: outer === null, constants, upvalues: [], body: [] };
  return { syntax, outer, visible: [], loopDepth: 0 };
}

class Parser {
  readonly #lexer: Lexer;
  #scope = newScope(null);
  #level = 0;
  /** The visible declarations of each name, the innermost last. */
  readonly #declared = new Map<string, { variable: Variable; owner: Scope }[]>();

  constructor(lexer: Lexer) {
    this.#lexer = lexer;
  }

  chunk(): FunctionSyntax {
    this.#scope.syntax.body = this.#statements();
    this.#lexer.expect("<eof>");
    return this.#scope.syntax;
  }

  #statements(): Block {
    const statements: Statement[] = [];
    this.#descend();
    while (!BLOCK_ENDS.has(this.#lexer.token.kind)) {
      const statement = this.#statement();
      statements.push(statement);
      this.#lexer.accept(";");
      if (statement.kind === "return" || statement.kind === "break") break;
    }
    this.#level -= 1;
    return statements;
  }

  #block(): Block {
    return this.#scoped(() => this.#statements());
  }

  #scoped<T>(read: () => T): T {
    const { length } = this.#scope.visible;
    const result = read();
    this.#hideFrom(length);
    return result;
  }

  #hideFrom(first: number): void {
    for (const { name } of this.#scope.visible.splice(first)) this.#declared.get(name)!.pop();
  }

  #statement(): Statement {
    const lexer = this.#lexer;
    const opening = lexer.token;
    if (lexer.accept("local")) return this.#local();
    if (lexer.accept("if")) return this.#if(opening);
    if (lexer.accept("for")) return this.#scoped(() => this.#for(opening));
    if (lexer.accept("function")) return this.#namedFunction(opening);
    if (lexer.accept("while") || lexer.accept("repeat")) {
      const kind = opening.kind === "while" ? "while" : "repeat";
      return this.#scoped(() => {
        const before = kind === "while" ? this.#expression() : null;
        return { kind, body: this.#loopBody(opening), condition: before ?? this.#expression() };
      });
    }
    if (lexer.accept("do")) {
      const body = this.#block();
      lexer.close("end", opening);
      return { kind: "do", body };
    }
    if (lexer.accept("return")) {
      return { kind: "return", values: BLOCK_ENDS.has(lexer.token.kind) || lexer.is(";") ? [] : this.#expressions() };
    }
    if (!lexer.accept("break")) return this.#callOrAssignment();
    if (this.#scope.loopDepth === 0) throw lexer.syntaxError("no loop to break");
    return { kind: "break" };
  }

  #local(): Statement {
    const opening = this.#lexer.token;
    if (this.#lexer.accept("function")) {
      const variable = this.#declare(this.#name());
      return { kind: "localFunction", variable, value: this.#function(opening, false) };
    }
    const names = this.#list(() => this.#name());
    const values = this.#lexer.accept("=") ? this.#expressions() : [];
    return { kind: "local", variables: names.map((name) => this.#declare(name)), values };
  }

  #if(opening: Token): Statement {
    const branches: Branch[] = [];
    do {
      const condition = this.#expression();
      this.#lexer.expect("then");
      branches.push({ condition, body: this.#block() });
    } while (this.#lexer.accept("elseif"));
    const otherwise = this.#lexer.accept("else") ? this.#block() : [];
    this.#lexer.close("end", opening);
    return { kind: "if", branches, otherwise };
  }

  #for(opening: Token): Statement {
    const lexer = this.#lexer;
    const names = this.#list(() => this.#name());
    const isNumeric = names.length === 1 && lexer.is("=");
    if (names.length === 1 && !isNumeric && !lexer.is("in")) throw lexer.syntaxError("'=' or 'in' expected");
    lexer.expect(isNumeric ? "=" : "in");
    const values = isNumeric ? [this.#expression()] : this.#expressions();
    if (isNumeric) {
      lexer.expect(",");
      values.push(this.#expression(), lexer.accept(",") ? this.#expression() : this.#constant(1));
    }
    const variables = names.map((name) => this.#declare(name));
    return { kind: isNumeric ? "forNumbers" : "forIn", variables, values, body: this.#loopBody(opening) };
  }

  #loopBody(opening: Token): Block {
    if (opening.kind !== "repeat") this.#lexer.expect("do");
    this.#scope.loopDepth += 1;
    const body = this.#statements();
    this.#scope.loopDepth -= 1;
    this.#lexer.close(opening.kind === "repeat" ? "until" : "end", opening);
    return body;
  }

  #namedFunction(opening: Token): Statement {
    let target = this.#reference();
    while (this.#lexer.accept(".")) target = this.#member(target);
    const isMethod = this.#lexer.accept(":");
    if (isMethod) target = this.#member(target);
    return { kind: "assign", targets: [target], values: [this.#function(opening, isMethod)] };
  }

  #callOrAssignment(): Statement {
    const first = this.#suffixed();
    if (first.kind === "call") return first;
    const targets = [this.#target(first)];
    while (this.#lexer.accept(",")) targets.push(this.#target(this.#suffixed()));
    this.#lexer.expect("=");
    return { kind: "assign", targets, values: this.#expressions() };
  }

  #target(target: Expression): Target {
    if (target.kind === "variable" || target.kind === "global" || target.kind === "index") return target;
    throw this.#lexer.syntaxError("syntax error");
  }

  #expressions(): Expression[] {
    return this.#list(() => this.#expression());
  }

  /** Takes operators that bind more strongly than `floor`. */
  #expression(floor = 0): Expression {
    const lexer = this.#lexer;
    this.#descend();
    let left: Expression = UNARY.has(lexer.token.kind)
      ? {
          kind: "unary",
          operator: lexer.take().kind,
          operand: this.#expression(UNARY_PRECEDENCE),
          line: lexer.lastLine,
        }
      : this.#simple();
    while ((PRECEDENCE.get(lexer.token.kind) ?? 0) > floor) {
      const operator = lexer.take().kind;
      const bindsRight = operator === ".." || operator === "^";
      const right = this.#expression(PRECEDENCE.get(operator)! - (bindsRight ? 1 : 0));
      left = { kind: "binary", operator, left, right, line: lexer.lastLine };
    }
    this.#level -= 1;
    return left;
  }

  #simple(): Expression {
    const lexer = this.#lexer;
    if (lexer.is("<literal>")) return this.#constant(lexer.take().value);
    if (WORD_CONSTANTS.has(lexer.token.kind)) return this.#constant(WORD_CONSTANTS.get(lexer.take().kind));
    if (lexer.is("{")) return this.#table();
    if (lexer.is("function")) return this.#function(lexer.take(), false);
    if (!lexer.is("...")) return this.#suffixed();
    if (!this.#scope.syntax.isVariadic) throw lexer.syntaxError("cannot use '...' outside a vararg function");
    return { kind: "varargs", line: lexer.take().line };
  }

  #suffixed(): Expression {
    const lexer = this.#lexer;
    for (let object = this.#primary(); ; ) {
      if (lexer.accept(".")) object = this.#member(object);
      else if (lexer.accept("["))
        object = { kind: "index", object, key: this.#expression(), line: lexer.expect("]").line };
      else if (lexer.accept(":")) object = this.#call(object, this.#name());
      else if (this.#isAtArguments) object = this.#call(object, null);
      else return object;
    }
  }

  #primary(): Expression {
    const opening = this.#lexer.token;
    if (opening.kind === "<name>") return this.#reference();
    if (!this.#lexer.accept("(")) throw this.#lexer.syntaxError("unexpected symbol");
    const inner = this.#expression();
    this.#lexer.close(")", opening);
    return { kind: "parentheses", inner, line: inner.line };
  }

  get #isAtArguments(): boolean {
    const { kind, value } = this.#lexer.token;
    return kind === "(" || kind === "{" || (kind === "<literal>" && typeof value === "string");
  }

  #call(callee: Expression, method: string | null): Expression {
    const lexer = this.#lexer;
    const { line } = lexer.token;
    if (method !== null) this.#constant(method);
    if (!this.#isAtArguments) throw lexer.syntaxError("function arguments expected");
    if (!lexer.is("(")) return { kind: "call", callee, method, args: [this.#simple()], line };
    if (line !== lexer.lastLine) throw lexer.syntaxError("ambiguous syntax (function call x new statement)");
    const opening = lexer.take();
    const args = lexer.is(")") ? [] : this.#expressions();
    lexer.close(")", opening);
    return { kind: "call", callee, method, args, line };
  }

  #table(): Expression {
    const lexer = this.#lexer;
    const opening = lexer.take();
    const fields: Field[] = [];
    while (!lexer.is("}")) {
      let key: Expression | null = null;
      if (lexer.accept("[")) {
        key = this.#expression();
        lexer.expect("]");
      } else if (lexer.is("<name>") && lexer.peek().kind === "=") key = this.#constant(this.#name());
      if (key !== null) lexer.expect("=");
      fields.push({ key, value: this.#expression() });
      if (!lexer.accept(",") && !lexer.accept(";")) break;
    }
    lexer.close("}", opening);
    return { kind: "table", fields, line: opening.line };
  }

  #function(opening: Token, isMethod: boolean): Expression {
    const lexer = this.#lexer;
    const outer = this.#scope;
    this.#scope = newScope(outer);
    const { syntax } = this.#scope;
    if (isMethod) syntax.parameters.push(this.#declare("self"));
    lexer.expect("(");
    for (let hasMore = !lexer.is(")"); hasMore; hasMore = !syntax.isVariadic && lexer.accept(",")) {
      if (lexer.accept("...")) syntax.isVariadic = true;
      else if (lexer.is("<name>")) syntax.parameters.push(this.#declare(this.#name()));
      else throw lexer.syntaxError("<name> or '...' expected");
    }
    lexer.expect(")");
    syntax.body = this.#statements();
    lexer.close("end", opening);
    this.#hideFrom(0);
    this.#scope = outer;
    return { kind: "function", syntax, line: opening.line };
  }

  #member(object: Expression): Target {
    return { kind: "index", object, key: this.#constant(this.#name()), line: this.#lexer.lastLine };
  }

  #reference(): Target {
    const { text: name, line } = this.#lexer.expect("<name>");
    const variable = this.#resolve(name);
    if (variable !== undefined) return { kind: "variable", variable, line };
    this.#constant(name);
    return { kind: "global", name, line };
  }

  #resolve(name: string): Variable | undefined {
    const declaration = this.#declared.get(name)?.at(-1);
    if (declaration === undefined) return undefined;
    const { variable, owner } = declaration;
    for (let scope = this.#scope; scope !== owner && !scope.syntax.upvalues.includes(variable); scope = scope.outer!) {
      variable.isCaptured = true;
      const count = scope.syntax.upvalues.push(variable);
      if (count > UPVALUES_MAX) throw this.#lexer.syntaxError(`function has more than ${UPVALUES_MAX} upvalues`, null);
    }
    return variable;
  }

  #declare(name: string): Variable {
    const variable = { name, isCaptured: false };
    if (!this.#declared.has(name)) this.#declared.set(name, []);
    this.#declared.get(name)!.push({ variable, owner: this.#scope });
    if (this.#scope.visible.push(variable) <= LOCALS_MAX) return variable;
    throw this.#lexer.syntaxError(`function has more than ${LOCALS_MAX} local variables`, null);
  }

  #constant(value: Constant): Expression {
    const { constants } = this.#scope.syntax;
    if (!constants.has(value)) constants.set(value, constants.size);
    return { kind: "constant", value, line: this.#lexer.lastLine };
  }

  #name(): string {
    return this.#lexer.expect("<name>").text;
  }

  #list<T>(read: () => T): T[] {
    const items = [read()];
    while (this.#lexer.accept(",")) items.push(read());
    return items;
  }

  #descend(): void {
    if (++this.#level > LEVELS_MAX) throw this.#lexer.syntaxError("chunk has too many syntax levels", null);
  }
}
