// Executes Go templates.
import { builtinFunctions, type FuncMap, formatValue, isTrue } from "./functions.ts";
import { type Node, type Pipe, parse, type Template, type Value } from "./parse.ts";

/** Variables from outermost to innermost. Later entries shadow earlier ones. */
type Scope = { name: string; value: unknown }[];

class LoopControl extends Error {
  readonly keyword: "break" | "continue";
  constructor(keyword: "break" | "continue") {
    super(`{{${keyword}}} outside of a range`);
    this.keyword = keyword;
  }
}

class Executor {
  readonly #template: Template;
  readonly #functions: FuncMap;
  #out = "";

  constructor(template: Template, functions: FuncMap) {
    this.#template = template;
    this.#functions = functions;
  }

  execute(data: unknown): string {
    this.#nodes(this.#template.nodes, data, [{ name: "$", value: data }]);
    return this.#out;
  }

  #nodes(nodes: readonly Node[], dot: unknown, scope: Scope): void {
    const depth = scope.length;
    for (const node of nodes) this.#node(node, dot, scope);
    scope.length = depth;
  }

  #node(node: Node, dot: unknown, scope: Scope): void {
    switch (node.type) {
      case "text":
        this.#out += node.text;
        return;
      case "print": {
        const value = this.#pipe(node.pipe, dot, scope);
        if (node.pipe.variables.length === 0) this.#out += formatValue(value);
        return;
      }
      case "template": {
        const found = this.#template.namedTemplates.get(node.name);
        if (!found) throw new Error(`template ${JSON.stringify(node.name)} not defined`);
        const data = node.pipe && this.#pipe(node.pipe, dot, scope);
        return this.#nodes(found, data, [{ name: "$", value: data }]);
      }
      case "break":
      case "continue":
        throw new LoopControl(node.type);
      case "range":
        return this.#range(node, dot, scope);
      default: {
        const depth = scope.length;
        const value = this.#pipe(node.pipe, dot, scope);
        const isWith = node.type === "with";
        if (isTrue(value)) this.#nodes(node.body, isWith ? value : dot, scope);
        else this.#nodes(node.otherwise, dot, scope);
        scope.length = depth;
      }
    }
  }

  #range(node: Extract<Node, { pipe: Pipe; body: Node[] }>, dot: unknown, scope: Scope): void {
    const { variables } = node.pipe;
    const iterable = this.#pipe({ ...node.pipe, variables: [] }, dot, scope);
    const entries: [unknown, unknown][] =
      typeof iterable === "number"
        ? Array.from({ length: iterable }, (_, i) => [i, i])
        : Array.isArray(iterable)
          ? [...iterable.entries()]
          : Object.entries((iterable ?? {}) as object).sort(([a], [b]) => (a < b ? -1 : 1));
    if (entries.length === 0) return this.#nodes(node.otherwise, dot, scope);
    const depth = scope.length;
    for (const [key, value] of entries) {
      scope.length = depth;
      if (variables.length === 2) scope.push({ name: variables[0]!, value: key });
      if (variables.length > 0) scope.push({ name: variables.at(-1)!, value });
      try {
        this.#nodes(node.body, value, scope);
      } catch (error) {
        if (!(error instanceof LoopControl)) throw error;
        if (error.keyword === "break") break;
      }
    }
    scope.length = depth;
  }

  #pipe({ variables, declares, stages }: Pipe, dot: unknown, scope: Scope): unknown {
    let value: unknown;
    for (const [i, stage] of stages.entries())
      value = this.#value(stage, dot, scope, i === 0 ? [] : [value]);
    for (const name of variables) {
      if (declares) scope.push({ name, value });
      else this.#variable(name, scope).value = value;
    }
    return value;
  }

  #variable(name: string, scope: Scope): { value: unknown } {
    const found = scope.findLast((v) => v.name === name);
    if (!found) throw new Error(`undefined variable ${JSON.stringify(name)}`);
    return found;
  }

  #value(value: Value, dot: unknown, scope: Scope, piped: readonly unknown[] = []): unknown {
    switch (value.type) {
      case "dot":
        return dot;
      case "nil":
        return null;
      case "constant":
        return value.value;
      case "variable":
        return this.#variable(value.name, scope).value;
      case "field": {
        let receiver = this.#value(value.of, dot, scope);
        for (const name of value.names)
          receiver = (receiver as Record<string, unknown> | null | undefined)?.[name];
        return receiver;
      }
      case "pipe":
        return this.#pipe(value.pipe, dot, scope);
      case "call":
        return this.#call(value.name, value.args, dot, scope, piped);
    }
  }

  #call(
    name: string,
    args: readonly Value[],
    dot: unknown,
    scope: Scope,
    piped: readonly unknown[],
  ): unknown {
    // `and` and `or` short-circuit.
    if (name === "and" || name === "or") {
      let last: unknown;
      for (const arg of args) {
        last = this.#value(arg, dot, scope);
        if (isTrue(last) === (name === "or")) return last;
      }
      return piped.length > 0 ? piped[0] : last;
    }
    const argValues = args.map((arg) => this.#value(arg, dot, scope));
    try {
      return this.#functions[name]!(...([...argValues, ...piped] as never[]));
    } catch (error) {
      throw new Error(`error calling ${name}: ${(error as Error).message}`);
    }
  }
}

/**
 * Compiles a template.
 * @throws {Error} on a syntax error or an undefined function
 */
export function compileGoTemplate(
  text: string,
  extraFunctions: FuncMap = {},
): (data: unknown) => string {
  const functions: FuncMap = { ...builtinFunctions, ...extraFunctions };
  const parsed = parse(text, (name) => Object.hasOwn(functions, name));
  return (data) => new Executor(parsed, functions).execute(data);
}
