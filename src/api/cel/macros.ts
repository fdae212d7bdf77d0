// Creates syntax nodes and expands macros. As in cel-go, all(), exists() and map() become comprehensions, so their costs match cel-go's.
import { ACCUMULATOR, type Element, type Entry, type Expr, type Field } from "./ast.ts";
import { SyntaxIssue } from "./lexer.ts";
import type { Value } from "./model/values.ts";

export class ExprFactory {
  #id = 0;
  /** Whether cel.bind() is available. */
  readonly hasBind: boolean;

  constructor(hasBind = false) {
    this.hasBind = hasBind;
  }

  literal(at: number, value: Value): Expr {
    return { kind: "literal", id: ++this.#id, at, value };
  }
  ident(at: number, name: string): Expr {
    return { kind: "ident", id: ++this.#id, at, name };
  }
  select(at: number, operand: Expr, field: string, test = false): Expr {
    return { kind: "select", id: ++this.#id, at, operand, field, test };
  }
  call(at: number, name: string, ...args: Expr[]): Expr {
    return { kind: "call", id: ++this.#id, at, name, args };
  }
  member(at: number, name: string, target: Expr, ...args: Expr[]): Expr {
    return { kind: "call", id: ++this.#id, at, name, target, args };
  }
  list(at: number, elements: readonly Element[]): Expr {
    return { kind: "list", id: ++this.#id, at, elements };
  }
  map(at: number, entries: readonly Entry[]): Expr {
    return { kind: "map", id: ++this.#id, at, entries };
  }
  struct(at: number, type: string, fields: readonly Field[]): Expr {
    return { kind: "struct", id: ++this.#id, at, type, fields };
  }
  bind(at: number, name: string, value: Expr, body: Expr): Expr {
    return { kind: "bind", id: ++this.#id, at, name, value, body };
  }
  loop(at: number, range: Expr, variables: readonly string[], parts: { init: Expr; condition: Expr; step: Expr; last: Expr }): Expr {
    const [variable, second] = variables;
    return { kind: "loop", id: ++this.#id, at, range, variable: variable!, ...(second && { second }), result: ACCUMULATOR, ...parts };
  }
}

interface MacroCall {
  make: ExprFactory;
  at: number;
  target: Expr;
  /** Names of the loop's variables. */
  variables: readonly string[];
  /** The arguments after the variables. */
  args: readonly Expr[];
}

const accumulator = ({ make, at }: MacroCall) => make.ident(at, ACCUMULATOR);

function quantifier(macroCall: MacroCall, operator: "_&&_" | "_||_"): Expr {
  const { make, at, target, variables, args } = macroCall;
  const all = operator === "_&&_";
  return make.loop(at, target, variables, {
    init: make.literal(at, all),
    condition: make.call(at, "@not_strictly_false", all ? accumulator(macroCall) : make.call(at, "!_", accumulator(macroCall))),
    step: make.call(at, operator, accumulator(macroCall), args[0]!),
    last: accumulator(macroCall),
  });
}

function existsOne(macroCall: MacroCall): Expr {
  const { make, at, target, variables, args } = macroCall;
  return make.loop(at, target, variables, {
    init: make.literal(at, 0n),
    condition: make.literal(at, true),
    step: make.call(at, "_?_:_", args[0]!, make.call(at, "_+_", accumulator(macroCall), make.literal(at, 1n)), accumulator(macroCall)),
    last: make.call(at, "_==_", accumulator(macroCall), make.literal(at, 1n)),
  });
}

/** Accumulates the result of `add` for each element that passes the filter. */
function gather(macroCall: MacroCall, init: Expr, filter: Expr | undefined, add: (gathered: Expr) => Expr): Expr {
  const { make, at, target, variables } = macroCall;
  const added = add(accumulator(macroCall));
  return make.loop(at, target, variables, {
    init,
    condition: make.literal(at, true),
    step: filter ? make.call(at, "_?_:_", filter, added, accumulator(macroCall)) : added,
    last: accumulator(macroCall),
  });
}

function toList(macroCall: MacroCall, filter: Expr | undefined, element: Expr): Expr {
  const { make, at } = macroCall;
  return gather(macroCall, make.list(at, []), filter, (list) =>
    make.call(at, "_+_", list, make.list(at, [{ value: element, optional: false }])),
  );
}

const filterAndValue = (args: readonly Expr[]) => [args.length > 1 ? args[0] : undefined, args.at(-1)!] as const;

/** The macros, keyed by name and number of arguments. */
const macros: Readonly<Record<string, { variables: number; expand: (macroCall: MacroCall) => Expr }>> = {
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
    expand: (macroCall) => toList(macroCall, macroCall.args[0], macroCall.make.ident(macroCall.at, macroCall.variables[0]!)),
  },
  "map/2": { variables: 1, expand: (macroCall) => toList(macroCall, undefined, macroCall.args[0]!) },
  "map/3": { variables: 1, expand: (macroCall) => toList(macroCall, ...filterAndValue(macroCall.args)) },
  "transformList/3": { variables: 2, expand: (macroCall) => toList(macroCall, ...filterAndValue(macroCall.args)) },
  "transformList/4": { variables: 2, expand: (macroCall) => toList(macroCall, ...filterAndValue(macroCall.args)) },
  "transformMap/3": { variables: 2, expand: toMap },
  "transformMap/4": { variables: 2, expand: toMap },
  "transformMapEntry/3": { variables: 2, expand: toEntries },
  "transformMapEntry/4": { variables: 2, expand: toEntries },
};

function toMap(macroCall: MacroCall): Expr {
  const { make, at, variables } = macroCall;
  const [filter, value] = filterAndValue(macroCall.args);
  return gather(macroCall, make.map(at, []), filter, (map) => make.call(at, "cel.@mapInsert", map, make.ident(at, variables[0]!), value));
}

function toEntries(macroCall: MacroCall): Expr {
  const { make, at } = macroCall;
  const [filter, entry] = filterAndValue(macroCall.args);
  return gather(macroCall, make.map(at, []), filter, (map) => make.call(at, "cel.@mapInsert", map, entry));
}

/** Binds an optional's value to a variable, if it is present. */
function withValue(make: ExprFactory, at: number, name: string, target: Expr, args: readonly Expr[]): Expr {
  const variable = args[0]!;
  if (variable.kind !== "ident") throw new SyntaxIssue(variable.at, `${name}() variable name must be a simple identifier`);
  const body = make.bind(at, variable.name, make.member(at, "value", target), args[1]!);
  return make.call(
    at,
    "_?_:_",
    make.member(at, "hasValue", target),
    name === "optMap" ? make.call(at, "optional.of", body) : body,
    make.call(at, "optional.none"),
  );
}

/** Expands list.sortBy(e, key) to a call with the list and a second list of its sort keys. */
function sortBy(make: ExprFactory, at: number, target: Expr, args: readonly Expr[]): Expr {
  const input = make.ident(at, "@input");
  const keys = expandCall(make, at, "map", input, args);
  return make.bind(at, "@input", target, make.member(at, "@sortByAssociatedKeys", make.ident(at, "@input"), keys));
}

/** Expands a macro, or returns a plain call. */
export function expandCall(make: ExprFactory, at: number, name: string, target: Expr | undefined, args: readonly Expr[]): Expr {
  if (!target) {
    if (name !== "has" || args.length !== 1) return make.call(at, name, ...args);
    const [tested] = args;
    if (tested?.kind !== "select" || tested.test) throw new SyntaxIssue(tested!.at, "invalid argument to has() macro");
    return make.select(at, tested.operand, tested.field, true);
  }
  if ((name === "optMap" || name === "optFlatMap") && args.length === 2) return withValue(make, at, name, target, args);
  if (make.hasBind && name === "bind" && args.length === 3 && target.kind === "ident" && target.name === "cel") {
    const [variable, value, body] = args as [Expr, Expr, Expr];
    if (variable.kind !== "ident") throw new SyntaxIssue(variable.at, "cel.bind() variable names must be simple identifiers");
    return make.bind(at, variable.name, value, body);
  }
  if (name === "sortBy" && args.length === 2) return sortBy(make, at, target, args);
  const macro = macros[`${name}/${args.length}`];
  if (!macro) return make.member(at, name, target, ...args);
  const variables = args.slice(0, macro.variables).map((v) => {
    if (v.kind !== "ident" || v.name.startsWith(".")) throw new SyntaxIssue(v.at, "argument must be a simple name");
    return v.name;
  });
  if (variables.length === 2 && variables[0] === variables[1])
    throw new SyntaxIssue(args[1]!.at, `duplicate variable name: ${variables[0]}`);
  return macro.expand({ make, at, target, variables, args: args.slice(macro.variables) });
}
