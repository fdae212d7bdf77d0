// Creates syntax nodes and expands macros. As in cel-go, all(), exists() and map() become
// comprehensions, so their costs match cel-go's.

import { ACCUMULATOR, type Element, type Entry, type Expr, type Field } from "./ast.ts";
import { SyntaxIssue } from "./lexer.ts";
import { SORT_BY_KEYS } from "./model/functions.ts";
import type { Value } from "./model/values.ts";

/** Which of the macros that not every environment has are available. */
export interface OptionalMacros {
  readonly hasBind: boolean;
  readonly hasSortBy: boolean;
}

export class ExprFactory {
  #id = 0;
  readonly macros: OptionalMacros;

  constructor(macros: OptionalMacros) {
    this.macros = macros;
  }

  literal(offset: number, value: Value): Expr {
    return { kind: "literal", id: ++this.#id, offset, value };
  }
  ident(offset: number, name: string): Expr {
    return { kind: "ident", id: ++this.#id, offset, name };
  }
  select(offset: number, operand: Expr, field: string, testOnly = false): Expr {
    return { kind: "select", id: ++this.#id, offset, operand, field, testOnly };
  }
  call(offset: number, name: string, ...args: Expr[]): Expr {
    return { kind: "call", id: ++this.#id, offset, name, args };
  }
  member(offset: number, name: string, target: Expr, ...args: Expr[]): Expr {
    return { kind: "call", id: ++this.#id, offset, name, target, args };
  }
  list(offset: number, elements: readonly Element[]): Expr {
    return { kind: "list", id: ++this.#id, offset, elements };
  }
  map(offset: number, entries: readonly Entry[]): Expr {
    return { kind: "map", id: ++this.#id, offset, entries };
  }
  struct(offset: number, type: string, fields: readonly Field[]): Expr {
    return { kind: "struct", id: ++this.#id, offset, type, fields };
  }
  bind(offset: number, name: string, value: Expr, body: Expr): Expr {
    return { kind: "bind", id: ++this.#id, offset, name, value, body };
  }
  loop(
    offset: number,
    range: Expr,
    variables: readonly string[],
    parts: { accuInit: Expr; condition: Expr; step: Expr; resultExpr: Expr },
  ): Expr {
    const [variable, second] = variables;
    return {
      kind: "loop",
      id: ++this.#id,
      offset,
      range,
      iterVar: variable!,
      ...(second && { iterVar2: second }),
      accuVar: ACCUMULATOR,
      ...parts,
    };
  }
}

interface MacroCall {
  factory: ExprFactory;
  offset: number;
  target: Expr;
  /** Names of the loop's variables. */
  variables: readonly string[];
  /** The arguments after the variables. */
  args: readonly Expr[];
}

const accumulator = ({ factory, offset }: MacroCall) => factory.ident(offset, ACCUMULATOR);

function quantifier(macroCall: MacroCall, operator: "_&&_" | "_||_"): Expr {
  const { factory, offset, target, variables, args } = macroCall;
  const all = operator === "_&&_";
  return factory.loop(offset, target, variables, {
    accuInit: factory.literal(offset, all),
    condition: factory.call(
      offset,
      "@not_strictly_false",
      all ? accumulator(macroCall) : factory.call(offset, "!_", accumulator(macroCall)),
    ),
    step: factory.call(offset, operator, accumulator(macroCall), args[0]!),
    resultExpr: accumulator(macroCall),
  });
}

function existsOne(macroCall: MacroCall): Expr {
  const { factory, offset, target, variables, args } = macroCall;
  return factory.loop(offset, target, variables, {
    accuInit: factory.literal(offset, 0n),
    condition: factory.literal(offset, true),
    step: factory.call(
      offset,
      "_?_:_",
      args[0]!,
      factory.call(offset, "_+_", accumulator(macroCall), factory.literal(offset, 1n)),
      accumulator(macroCall),
    ),
    resultExpr: factory.call(offset, "_==_", accumulator(macroCall), factory.literal(offset, 1n)),
  });
}

/** Accumulates the result of `add` for each element that passes the filter. */
function accumulate(
  macroCall: MacroCall,
  accuInit: Expr,
  filter: Expr | undefined,
  add: (accumulated: Expr) => Expr,
): Expr {
  const { factory, offset, target, variables } = macroCall;
  const added = add(accumulator(macroCall));
  return factory.loop(offset, target, variables, {
    accuInit,
    condition: factory.literal(offset, true),
    step: filter ? factory.call(offset, "_?_:_", filter, added, accumulator(macroCall)) : added,
    resultExpr: accumulator(macroCall),
  });
}

function toList(macroCall: MacroCall, filter: Expr | undefined, element: Expr): Expr {
  const { factory, offset } = macroCall;
  return accumulate(macroCall, factory.list(offset, []), filter, (list) =>
    factory.call(offset, "_+_", list, factory.list(offset, [{ value: element, optional: false }])),
  );
}

const filterAndValue = (args: readonly Expr[]) =>
  [args.length > 1 ? args[0] : undefined, args.at(-1)!] as const;

/** The macros, keyed by name and number of arguments. */
const macros: Readonly<
  Record<string, { variables: number; expand: (macroCall: MacroCall) => Expr }>
> = {
  "all/2": { variables: 1, expand: (macroCall) => quantifier(macroCall, "_&&_") },
  "all/3": { variables: 2, expand: (macroCall) => quantifier(macroCall, "_&&_") },
  "exists/2": { variables: 1, expand: (macroCall) => quantifier(macroCall, "_||_") },
  "exists/3": { variables: 2, expand: (macroCall) => quantifier(macroCall, "_||_") },
  "exists_one/2": { variables: 1, expand: existsOne },
  "exists_one/3": { variables: 2, expand: existsOne },
  "existsOne/2": { variables: 1, expand: existsOne },
  "existsOne/3": { variables: 2, expand: existsOne },
  "filter/2": {
    variables: 1,
    expand: (macroCall) =>
      toList(
        macroCall,
        macroCall.args[0],
        macroCall.factory.ident(macroCall.offset, macroCall.variables[0]!),
      ),
  },
  "map/2": {
    variables: 1,
    expand: (macroCall) => toList(macroCall, undefined, macroCall.args[0]!),
  },
  "map/3": {
    variables: 1,
    expand: (macroCall) => toList(macroCall, ...filterAndValue(macroCall.args)),
  },
  "transformList/3": {
    variables: 2,
    expand: (macroCall) => toList(macroCall, ...filterAndValue(macroCall.args)),
  },
  "transformList/4": {
    variables: 2,
    expand: (macroCall) => toList(macroCall, ...filterAndValue(macroCall.args)),
  },
  "transformMap/3": { variables: 2, expand: toMap },
  "transformMap/4": { variables: 2, expand: toMap },
  "transformMapEntry/3": { variables: 2, expand: toEntries },
  "transformMapEntry/4": { variables: 2, expand: toEntries },
};

function toMap(macroCall: MacroCall): Expr {
  const { factory, offset, variables } = macroCall;
  const [filter, value] = filterAndValue(macroCall.args);
  return accumulate(macroCall, factory.map(offset, []), filter, (map) =>
    factory.call(offset, "cel.@mapInsert", map, factory.ident(offset, variables[0]!), value),
  );
}

function toEntries(macroCall: MacroCall): Expr {
  const { factory, offset } = macroCall;
  const [filter, entry] = filterAndValue(macroCall.args);
  return accumulate(macroCall, factory.map(offset, []), filter, (map) =>
    factory.call(offset, "cel.@mapInsert", map, entry),
  );
}

/** Binds an optional's value to a variable, if it is present. */
function expandOptMap(
  factory: ExprFactory,
  offset: number,
  name: string,
  target: Expr,
  args: readonly Expr[],
): Expr {
  const variable = args[0]!;
  if (variable.kind !== "ident")
    throw new SyntaxIssue(variable.offset, `${name}() variable name must be a simple identifier`);
  const body = factory.bind(
    offset,
    variable.name,
    factory.member(offset, "value", target),
    args[1]!,
  );
  return factory.call(
    offset,
    "_?_:_",
    factory.member(offset, "hasValue", target),
    name === "optMap" ? factory.call(offset, "optional.of", body) : body,
    factory.call(offset, "optional.none"),
  );
}

/** Expands list.sortBy(e, key) to a call with the list and a second list of its sort keys. */
function sortBy(factory: ExprFactory, offset: number, target: Expr, args: readonly Expr[]): Expr {
  const input = factory.ident(offset, "@input");
  const keys = expandCall(factory, offset, "map", input, args);
  return factory.bind(
    offset,
    "@input",
    target,
    factory.member(offset, SORT_BY_KEYS, factory.ident(offset, "@input"), keys),
  );
}

/** Expands a macro, or returns a plain call. */
export function expandCall(
  factory: ExprFactory,
  offset: number,
  name: string,
  target: Expr | undefined,
  args: readonly Expr[],
): Expr {
  if (!target) {
    if (name !== "has" || args.length !== 1) return factory.call(offset, name, ...args);
    const [tested] = args;
    if (tested?.kind !== "select" || tested.testOnly)
      throw new SyntaxIssue(tested!.offset, "invalid argument to has() macro");
    return factory.select(offset, tested.operand, tested.field, true);
  }
  if ((name === "optMap" || name === "optFlatMap") && args.length === 2)
    return expandOptMap(factory, offset, name, target, args);
  if (
    factory.macros.hasBind &&
    name === "bind" &&
    args.length === 3 &&
    target.kind === "ident" &&
    target.name === "cel"
  ) {
    const [variable, value, body] = args as [Expr, Expr, Expr];
    if (variable.kind !== "ident")
      throw new SyntaxIssue(
        variable.offset,
        "cel.bind() variable names must be simple identifiers",
      );
    return factory.bind(offset, variable.name, value, body);
  }
  if (factory.macros.hasSortBy && name === "sortBy" && args.length === 2)
    return sortBy(factory, offset, target, args);
  const macro = macros[`${name}/${args.length}`];
  if (!macro) return factory.member(offset, name, target, ...args);
  const variables = args.slice(0, macro.variables).map((v) => {
    if (v.kind !== "ident" || v.name.startsWith("."))
      throw new SyntaxIssue(v.offset, "argument must be a simple name");
    return v.name;
  });
  if (variables.length === 2 && variables[0] === variables[1])
    throw new SyntaxIssue(args[1]!.offset, `duplicate variable name: ${variables[0]}`);
  return macro.expand({ factory, offset, target, variables, args: args.slice(macro.variables) });
}
