// The type checker: infers the type of each node and resolves overloads, with upstream's error
// messages.
import {
  type Call,
  type Comprehension,
  type Expr,
  type Issue,
  qualifiedName,
  type Select,
  type Struct,
} from "./ast.ts";
import type { Functions, Overload } from "./model/functions.ts";
import {
  boolType,
  dynType,
  errorType,
  fieldType,
  formatType,
  intType,
  isOptional,
  list,
  map,
  moreGeneral,
  optional,
  sameType,
  type Type,
  TypeBindings,
  typeOf,
  typeParam,
  unwrapOptional,
} from "./model/types.ts";
import { runtimeType } from "./model/values.ts";

export interface Declarations {
  readonly variables: ReadonlyMap<string, Type>;
  readonly functions: Functions;
  /** Types that expressions can name, such as Object{…}. */
  readonly types: (name: string) => Type | undefined;
}

export interface CheckedAst {
  readonly expr: Expr;
  typeOf(expr: Expr): Type;
  /** The overloads that match a call's argument types. */
  overloadsOf(call: Call): readonly Overload[];
  /** The variable or function that a qualified name resolved to. */
  nameOf(expr: Expr): string | undefined;
}

interface Scope {
  readonly names: ReadonlyMap<string, Type>;
  readonly outer?: Scope;
}

export function check(
  expr: Expr,
  declarations: Declarations,
): { checked: CheckedAst } | { issues: Issue[] } {
  const checker = new Checker(declarations);
  checker.check(expr);
  return checker.issues.length > 0 ? { issues: checker.issues } : { checked: checker.result(expr) };
}

class Checker {
  readonly issues: Issue[] = [];
  readonly #declared: Declarations;
  readonly #types = new Map<number, Type>();
  readonly #overloads = new Map<number, readonly Overload[]>();
  readonly #names = new Map<number, string>();
  readonly #bindings = new TypeBindings();
  #scope: Scope | undefined;
  #nextTypeVariable = 0;

  constructor(declarations: Declarations) {
    this.#declared = declarations;
  }

  result(expr: Expr): CheckedAst {
    const types = new Map([...this.#types].map(([id, t]) => [id, this.#bindings.resolve(t, true)]));
    return {
      expr,
      typeOf: ({ id }) => types.get(id) ?? dynType,
      overloadsOf: ({ id }) => this.#overloads.get(id) ?? [],
      nameOf: ({ id }) => this.#names.get(id),
    };
  }

  check(e: Expr): Type {
    const found = this.#typeOf(e);
    this.#types.set(e.id, found);
    return found;
  }

  #reportIssue(offset: number, message: string): Type {
    this.issues.push({ offset, message });
    return errorType;
  }

  #undeclared(offset: number, name: string): Type {
    return this.#reportIssue(offset, `undeclared reference to '${name}' (in container '')`);
  }

  #newTypeVariable(): Type {
    return typeParam(`_var${this.#nextTypeVariable++}`);
  }

  #typeOf(e: Expr): Type {
    switch (e.kind) {
      case "literal":
        return runtimeType(e.value);
      case "ident":
        return this.#resolveName(e, e.name) ?? this.#undeclared(e.offset, e.name);
      case "select":
        return this.#select(e);
      case "call":
        return this.#call(e);
      case "list":
        return list(
          this.#join(
            e.elements.map(({ value, optional: isOptionalSyntax }) =>
              this.#element(value, isOptionalSyntax),
            ),
          ),
        );
      case "map":
        return map(
          this.#join(e.entries.map(({ key }) => this.check(key))),
          this.#join(
            e.entries.map(({ value, optional: isOptionalSyntax }) =>
              this.#element(value, isOptionalSyntax),
            ),
          ),
        );
      case "struct":
        return this.#struct(e);
      case "loop":
        return this.#loop(e);
      case "bind":
        return this.#withScope(new Map([[e.name, this.check(e.value)]]), () => this.check(e.body));
    }
  }

  #withScope<T>(names: ReadonlyMap<string, Type>, inside: () => T): T {
    const outer = this.#scope;
    this.#scope = { names, ...(outer && { outer }) };
    const result = inside();
    this.#scope = outer;
    return result;
  }

  /**
   * Returns the type of an identifier, which names either a variable or a type that is used as a
   * value, such as `int`.
   */
  #resolveName(e: Expr, sourceName: string): Type | undefined {
    if (!sourceName.startsWith(".")) {
      for (let scope = this.#scope; scope; scope = scope.outer) {
        const local = scope.names.get(sourceName);
        if (local) return local;
      }
    }
    const name = sourceName.replace(/^\./, "");
    const type = this.#declared.types(name);
    const found = this.#declared.variables.get(name) ?? (type && typeOf(type));
    if (found) this.#names.set(e.id, name);
    return found;
  }

  #select(e: Select): Type {
    const path = qualifiedName(e);
    const variable = path === undefined ? undefined : this.#resolveName(e, path);
    if (variable) return variable;
    const field = this.#field(e.offset, this.check(e.operand), e.field, false);
    return e.testOnly ? boolType : field;
  }

  #field(offset: number, operand: Type, name: string, isOptionalSyntax: boolean): Type {
    const resolved = this.#bindings.resolve(operand);
    const wrapped = isOptionalSyntax || isOptional(resolved);
    const found = this.#fieldOf(offset, unwrapOptional(resolved), name);
    return wrapped ? optional(found) : found;
  }

  #fieldOf(offset: number, target: Type, name: string): Type {
    switch (target.kind) {
      case "map":
        return target.params[1]!;
      case "object":
        return fieldType(target, name) ?? this.#reportIssue(offset, `undefined field '${name}'`);
      case "param":
        this.#bindings.unify([dynType], [target]);
        return dynType;
      case "dyn":
      case "error":
        return dynType;
      default:
        this.#reportIssue(offset, `type '${formatType(target)}' does not support field selection`);
        return dynType;
    }
  }

  #call(e: Call): Type {
    if (e.name === "_?._") {
      const [operand, field] = e.args as [Expr, Expr & { kind: "literal" }];
      this.check(field);
      return this.#field(e.offset, this.check(operand), field.value as string, true);
    }
    const args = e.args.map((arg) => this.check(arg));
    const path = e.target && qualifiedName(e.target);
    const qualified = path === undefined ? undefined : `${path}.${e.name}`.replace(/^\./, "");
    if (qualified !== undefined && Object.hasOwn(this.#declared.functions, qualified)) {
      this.#names.set(e.id, qualified);
      return this.#resolve(e, qualified, args, false);
    }
    const all = e.target ? [this.check(e.target), ...args] : args;
    const name = e.name.replace(/^\./, "");
    if (name === "_&&_" || name === "_||_") return this.#logic(e, args);
    if (name === "_?_:_") return this.#ternary(e, args);
    if (!Object.hasOwn(this.#declared.functions, name)) return this.#undeclared(e.offset, e.name);
    return this.#resolve(e, name, all, e.target !== undefined);
  }

  #logic(e: Call, args: readonly Type[]): Type {
    args.forEach((arg, i) => {
      if (!this.#bindings.unify([arg], [boolType]))
        this.#mismatch(e.args[i]!.offset, boolType, arg);
    });
    return boolType;
  }

  #ternary(e: Call, args: readonly Type[]): Type {
    const branch = this.#newTypeVariable();
    if (this.#bindings.unify(args, [boolType, branch, branch]))
      return this.#bindings.resolve(branch);
    return this.#noOverload(e.offset, e.name, args, false);
  }

  #mismatch(offset: number, expected: Type, found: Type): Type {
    return this.#reportIssue(
      offset,
      `expected type '${this.#formatType(expected)}' but found '${this.#formatType(found)}'`,
    );
  }

  #formatType(t: Type): string {
    return formatType(this.#bindings.resolve(t, true));
  }

  #noOverload(offset: number, name: string, args: readonly Type[], member: boolean): Type {
    const shown = args.map((arg) => this.#formatType(arg));
    const signature = member
      ? `${shown[0]}.(${shown.slice(1).join(", ")})`
      : `(${shown.join(", ")})`;
    return this.#reportIssue(
      offset,
      `found no matching overload for '${name}' applied to '${signature}'`,
    );
  }

  #resolve(e: Call, name: string, args: readonly Type[], member: boolean): Type {
    const matching: Overload[] = [];
    let result: Type | undefined;
    for (const overload of this.#declared.functions[name]!) {
      if (overload.member !== member) continue;
      const typeVariables = new Map<string, Type>();
      const instantiate = (t: Type): Type => {
        if (t.kind === "param")
          return (
            typeVariables.get(t.name) ??
            typeVariables.set(t.name, this.#newTypeVariable()).get(t.name)!
          );
        return t.params.length === 0 ? t : { ...t, params: t.params.map(instantiate) };
      };
      if (!this.#bindings.unify(args, overload.args.map(instantiate))) continue;
      matching.push(overload);
      const returned = this.#bindings.resolve(instantiate(overload.result));
      if (result === undefined) result = returned;
      else if (result.kind !== "dyn" && !sameType(result, returned)) result = dynType;
    }
    if (!result) return this.#noOverload(e.offset, name, args, member);
    this.#overloads.set(e.id, matching);
    return result;
  }

  #element(value: Expr, isOptionalSyntax: boolean): Type {
    const found = this.#bindings.resolve(this.check(value));
    if (!isOptionalSyntax) return found;
    if (!isOptional(found) && found.kind !== "dyn")
      this.#mismatch(value.offset, optional(found), found);
    return unwrapOptional(found);
  }

  /**
   * The common type of the elements of a list or map literal. As upstream, mixed types are reported
   * only after the check.
   */
  #join(types: readonly Type[]): Type {
    let joined: Type | undefined;
    for (const t of types) {
      if (joined === undefined) joined = t;
      else if (this.#bindings.unify([joined], [t])) joined = moreGeneral(joined, t);
      else joined = dynType;
    }
    return joined ?? this.#newTypeVariable();
  }

  #struct(e: Struct): Type {
    const type = this.#declared.types(e.type.replace(/^\./, ""));
    if (!type) {
      for (const { value } of e.fields) this.check(value);
      return this.#undeclared(e.offset, e.type);
    }
    if (type.kind !== "object")
      return this.#reportIssue(e.offset, `'${type.name}' is not a message type`);
    for (const field of e.fields) {
      const given = this.#element(field.value, field.optional);
      const wanted = fieldType(type, field.name);
      if (!wanted) this.#reportIssue(field.offset, `undefined field '${field.name}'`);
      else if (!this.#bindings.unify([wanted], [given]))
        this.#reportIssue(
          field.offset,
          `expected type of field '${field.name}' is '${this.#formatType(wanted)}' but provided type is '${this.#formatType(given)}'`,
        );
    }
    return type;
  }

  #loop(e: Comprehension): Type {
    const range = this.#bindings.resolve(this.check(e.range));
    const result = this.check(e.accuInit);
    return this.#withScope(new Map([[e.accuVar, result]]), () => {
      this.#withScope(this.#variables(e, range), () => {
        const condition = this.check(e.condition);
        if (!this.#bindings.unify([boolType], [condition]))
          this.#mismatch(e.condition.offset, boolType, condition);
        const step = this.check(e.step);
        if (!this.#bindings.unify([result], [step])) this.#mismatch(e.step.offset, result, step);
      });
      return this.#bindings.resolve(this.check(e.resultExpr));
    });
  }

  #variables({ range, iterVar, iterVar2 }: Comprehension, t: Type): Map<string, Type> {
    const types = this.#iterVarTypes(range, t);
    return new Map(
      iterVar2 === undefined
        ? [[iterVar, types.single]]
        : [
            [iterVar, types.key],
            [iterVar2, types.value],
          ],
    );
  }

  #iterVarTypes(range: Expr, t: Type): { single: Type; key: Type; value: Type } {
    const of = (single: Type, key = single, value = single) => ({ single, key, value });
    if (t.kind === "list") return of(t.params[0]!, intType, t.params[0]!);
    if (t.kind === "map") return of(t.params[0]!, t.params[0]!, t.params[1]!);
    if (t.kind === "param") this.#bindings.unify([dynType], [t]);
    if (t.kind === "param" || t.kind === "dyn" || t.kind === "error") return of(dynType);
    const why = "cannot be range of a comprehension (must be list, map, or dynamic)";
    return of(this.#reportIssue(range.offset, `expression of type '${formatType(t)}' ${why}`));
  }
}
