/** The syntax tree of a chunk, with its names resolved. */

export type Constant = undefined | boolean | number | string;

export interface Variable {
  readonly name: string;
  /** An inner function uses it, so it lives in a cell. */
  isCaptured: boolean;
}

export interface FunctionSyntax {
  readonly parameters: Variable[];
  isVariadic: boolean;
  /** Each constant of the function, and its register. */
  readonly constants: Map<Constant, number>;
  /** Variables of outer functions that this one or an inner one uses. */
  readonly upvalues: Variable[];
  body: Block;
}

export type Expression = { readonly line: number } & (
  | { readonly kind: "constant"; readonly value: Constant }
  | { readonly kind: "varargs" }
  | { readonly kind: "variable"; readonly variable: Variable }
  | { readonly kind: "global"; readonly name: string }
  | { readonly kind: "index"; readonly object: Expression; readonly key: Expression }
  /** With a method, `callee` is its object. */
  | { readonly kind: "call"; readonly callee: Expression; readonly method: string | null; readonly args: Expressions }
  | { readonly kind: "function"; readonly syntax: FunctionSyntax }
  | { readonly kind: "table"; readonly fields: readonly Field[] }
  | { readonly kind: "parentheses"; readonly inner: Expression }
  | { readonly kind: "unary"; readonly operator: string; readonly operand: Expression }
  | { readonly kind: "binary"; readonly operator: string; readonly left: Expression; readonly right: Expression }
);
export type Expressions = readonly Expression[];
export type ExpressionOf<Kind> = Extract<Expression, { kind: Kind }>;
export type Target = ExpressionOf<"variable" | "global" | "index">;

export interface Field {
  /** Null: the next index. */
  readonly key: Expression | null;
  readonly value: Expression;
}

export interface Branch {
  readonly condition: Expression;
  readonly body: Block;
}

export interface ForLoop {
  readonly variables: readonly Variable[];
  readonly values: Expressions;
  readonly body: Block;
}

export type Statement =
  | { readonly kind: "local"; readonly variables: readonly Variable[]; readonly values: Expressions }
  | { readonly kind: "localFunction"; readonly variable: Variable; readonly value: Expression }
  | { readonly kind: "assign"; readonly targets: readonly Target[]; readonly values: Expressions }
  | ExpressionOf<"call">
  | { readonly kind: "do"; readonly body: Block }
  | { readonly kind: "if"; readonly branches: readonly Branch[]; readonly otherwise: Block }
  | ({ readonly kind: "while" | "repeat" } & Branch)
  | ({ readonly kind: "forNumbers" | "forIn" } & ForLoop)
  | { readonly kind: "return"; readonly values: Expressions }
  | { readonly kind: "break" };
export type Block = readonly Statement[];
