// Compares two versions of a type, and finds what a program can no longer write. It checks
// assignability member by member. The compiler's own check accepts a new required option of a method
// or constructor, and a removed optional one, and it rejects every class that has a private field.

import type { ParameterDeclaration } from "typescript/ast";
import {
  type Checker,
  type Signature,
  SignatureKind,
  SymbolFlags,
  type Symbol as TsSymbol,
  type Type,
  TypeFlags,
} from "typescript/async";
import { openProgram, publicProperties } from "../../../../scripts/public/public-api.ts";

/** Whether the program supplies a value of the type, or gets one. */
export type Role = "input" | "output";

/** The release's version of something, and today's. */
type Pair<T> = readonly [old: T, now: T];

const opposite = (role: Role): Role => (role === "input" ? "output" : "input");
const isOptional = ({ flags }: TsSymbol): boolean => (flags & SymbolFlags.Optional) !== 0;
const hasMembers = (type: Type): boolean => type.isObjectType() || type.isIntersectionType();
const alternativesOf = async (type: Type): Promise<readonly Type[]> =>
  type.isUnionType() ? type.getTypes() : [type];

/** Generic methods can return ever new types. */
const MAX_DEPTH = 16;

export class TypeComparison {
  readonly #checker: Checker;
  readonly #known = new Map<string, string[]>();
  #depth = 0;

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  /** Returns sentences that begin with a path below the type, such as ".name is gone". */
  async breaks([old, now]: Pair<Type>, role: Role): Promise<string[]> {
    if (old.id === now.id || this.#depth >= MAX_DEPTH) return [];
    const key = `${old.id} ${now.id} ${role}`;
    if (!this.#known.has(key)) {
      // A type that refers to itself finds this.
      this.#known.set(key, []);
      this.#depth++;
      const types = [await this.#erased(old), await this.#erased(now)] as const;
      this.#known.set(key, await this.#compare(types, role));
      this.#depth--;
    }
    return this.#known.get(key)!;
  }

  /** Like `breaks`, for a plain assignment. It skips the slow comparison if the compiler accepts that. */
  async assignmentBreaks([old, now]: Pair<Type>, role: Role): Promise<string[]> {
    const [source, target] = role === "input" ? [old, now] : [now, old];
    if (old.id === now.id || (await this.#checker.isTypeAssignableTo(source, target))) return [];
    return this.breaks([old, now], role);
  }

  /** A type parameter counts as its constraint. */
  async #erased(type: Type): Promise<Type> {
    if (!(type.flags & TypeFlags.Instantiable)) return type;
    return (await this.#checker.getBaseConstraintOfType(type)) ?? this.#checker.getUnknownType();
  }

  async #compare([old, now]: Pair<Type>, role: Role): Promise<string[]> {
    if (old.isUnionType() || now.isUnionType()) return this.#compareUnions([old, now], role);
    if (hasMembers(old) && hasMembers(now)) return this.#compareObjects([old, now], role);
    const [source, target] = role === "input" ? [old, now] : [now, old];
    if (target.flags & TypeFlags.Void || (await this.#checker.isTypeAssignableTo(source, target)))
      return [];
    return this.#changed([old, now]);
  }

  async #changed([old, now]: Pair<Type>): Promise<string[]> {
    const before = await this.#checker.typeToString(old);
    return [` was ${before}, and is ${await this.#checker.typeToString(now)}`];
  }

  /** Each value that is supplied must fit one of the alternatives that are accepted. */
  async #compareUnions([old, now]: Pair<Type>, role: Role): Promise<string[]> {
    const supplied = await alternativesOf(role === "input" ? old : now);
    const accepted = await alternativesOf(role === "input" ? now : old);
    const acceptedIds = new Set(accepted.map(({ id }) => id));
    for (const [index, source] of supplied.entries()) {
      if (acceptedIds.has(source.id)) continue;
      // The alternative in the same place is nearly always the one.
      const candidates = [...accepted.slice(index), ...accepted.slice(0, index)];
      const found = await this.#closest(candidates, (target) =>
        this.breaks(role === "input" ? [source, target] : [target, source], role),
      );
      if (found.length > 0) return hasMembers(source) ? found : this.#changed([old, now]);
    }
    return [];
  }

  /** Returns nothing if a candidate fits, or else the breaks of the first. */
  async #closest<T>(
    candidates: readonly T[],
    breaksOf: (candidate: T) => Promise<string[]>,
  ): Promise<string[]> {
    let first: string[] | undefined;
    for (const candidate of candidates) {
      const found = await breaksOf(candidate);
      if (found.length === 0) return [];
      first ??= found;
    }
    return first ?? [" cannot be called"];
  }

  async #below(step: string, types: Pair<Type | undefined>, role: Role): Promise<string[]> {
    const [old, now] = types;
    if (!now) return [`${step} is gone`];
    return (await this.breaks([old!, now], role)).map((text) => `${step}${text}`);
  }

  /** An argument or a result. A variable takes its type from one, as in `pod = addLabel(pod)`. */
  async #passed(step: string, types: Pair<Type | undefined>, role: Role): Promise<string[]> {
    const found = await this.#below(step, types, role);
    const isReceived = role === "output" && !(types[0]!.flags & TypeFlags.Void);
    if (!isReceived || found.length > 0) return found;
    return (await this.assignmentBreaks(types as Pair<Type>, "input")).map((text) => step + text);
  }

  async #compareObjects([old, now]: Pair<Type>, role: Role): Promise<string[]> {
    const checker = this.#checker;
    const found: string[] = [];
    // Both versions share the generics of JavaScript and of dependencies, such as Promise.
    if (
      old.isTypeReference() &&
      now.isTypeReference() &&
      (await old.getTarget()).id === (await now.getTarget()).id
    ) {
      const nowArguments = await checker.getTypeArguments(now);
      for (const [i, argument] of (await checker.getTypeArguments(old)).entries())
        found.push(...(await this.#below("<>", [argument, nowArguments[i]], role)));
      return found;
    }
    // Only kubun creates the instances of its classes.
    const symbol = await old.getSymbol();
    const ownRole = symbol && symbol.flags & SymbolFlags.Class ? "output" : role;
    found.push(...(await this.#compareProperties([old, now], ownRole)));
    const [oldIndex] = await checker.getIndexInfosOfType(old);
    if (oldIndex) {
      const [nowIndex] = await checker.getIndexInfosOfType(now);
      found.push(...(await this.#below("[]", [oldIndex.valueType, nowIndex?.valueType], ownRole)));
    }
    for (const kind of [SignatureKind.Call, SignatureKind.Construct])
      for (const signature of await checker.getSignaturesOfType(old, kind)) {
        if (await isInternal(signature)) continue;
        const overloads = await checker.getSignaturesOfType(now, kind);
        found.push(
          ...(await this.#closest(overloads, (overload) =>
            this.#compareCalls([signature, overload], ownRole),
          )),
        );
      }
    return found;
  }

  async #compareProperties([old, now]: Pair<Type>, role: Role): Promise<string[]> {
    const before = await publicProperties(this.#checker, old);
    const after = await publicProperties(this.#checker, now);
    const found: string[] = [];
    // protobuf-es fills in the new fields of a message.
    const isMessage = after.has("$typeName");
    for (const [name, property] of after) {
      const earlier = before.get(name);
      const wasRequired = earlier !== undefined && !isOptional(earlier);
      if (role === "input" && !isOptional(property) && !wasRequired && !isMessage)
        found.push(`.${name} is now required`);
      else if (earlier) {
        const [oldType, nowType] = await this.#checker.getTypeOfSymbol([earlier, property]);
        found.push(...(await this.#below(`.${name}`, [oldType, nowType], role)));
      }
    }
    for (const name of before.keys()) if (!after.has(name)) found.push(`.${name} is gone`);
    return found;
  }

  async #compareCalls([old, now]: Pair<Signature>, role: Role): Promise<string[]> {
    const checker = this.#checker;
    const found: string[] = [];
    if (role === "output" && (await requiredArguments(now)) > (await requiredArguments(old)))
      found.push(" needs more arguments");
    for (const [i, { name }] of (await old.getParameters()).entries()) {
      const exists = i < now.parameters.length || now.hasRestParameter;
      const nowType = exists ? await checker.getParameterType(now, i) : undefined;
      found.push(
        ...(await this.#passed(
          `(${name})`,
          [await checker.getParameterType(old, i), nowType],
          opposite(role),
        )),
      );
    }
    const results = [
      await checker.getReturnTypeOfSignature(old),
      await checker.getReturnTypeOfSignature(now),
    ] as const;
    return [...found, ...(await this.#passed("()", results, role))];
  }
}

async function isInternal({ declaration }: Signature): Promise<boolean> {
  const node = await declaration?.resolve();
  if (!node) return false;
  const text = node.getSourceFile().text.slice(node.pos, node.end);
  const [, comment = "", modifier] = /^\s*(\/\*\*.*?\*\/)?\s*(private|protected)?/s.exec(text)!;
  return modifier !== undefined || comment.includes("@internal");
}

async function requiredArguments(signature: Signature): Promise<number> {
  let count = 0;
  for (const [i, { valueDeclaration }] of (await signature.getParameters()).entries()) {
    const node = (await valueDeclaration?.resolve()) as ParameterDeclaration | undefined;
    if (node && !node.questionToken && !node.initializer && !node.dotDotDotToken) count = i + 1;
  }
  return count;
}

/**
 * Compares the exports of pairs of modules, given by their paths.
 * @returns sentences such as "Scheduler(options).kubernetesVersion is now required"
 */
export async function exportBreaks(modules: readonly Pair<string>[]): Promise<string[]> {
  await using program = await openProgram(modules.flat());
  const { checker } = program.project;
  const comparison = new TypeComparison(checker);
  const typesOf = async (symbol: TsSymbol): Promise<(Type | undefined)[]> => [
    symbol.flags & SymbolFlags.Value ? await checker.getTypeOfSymbol(symbol) : undefined,
    symbol.flags & SymbolFlags.Type ? await checker.getDeclaredTypeOfSymbol(symbol) : undefined,
  ];
  const found = new Set<string>();
  for (const [oldPath, nowPath] of modules) {
    const nowExports = await program.exportsOf(nowPath);
    for (const [name, symbol] of await program.exportsOf(oldPath)) {
      const nowSymbol = nowExports.get(name);
      const nowTypes = nowSymbol ? await typesOf(nowSymbol) : [];
      for (const [i, old] of (await typesOf(symbol)).entries()) {
        const now = nowTypes[i];
        if (old && !now) found.add(`${name} is gone`);
        if (!old || !now) continue;
        const texts: string[] = [];
        if (symbol.flags & SymbolFlags.Value)
          texts.push(...(await comparison.breaks([old, now], "output")));
        // A program can both read and write a variable of an exported type.
        else
          for (const role of ["output", "input"] as const)
            texts.push(...(await comparison.assignmentBreaks([old, now], role)));
        for (const text of texts) found.add(`${name}${text}`);
      }
    }
  }
  return [...found];
}
