// Kubernetes' CEL libraries: quantities, semantic versions, named formats, and the IP, CIDR and URL
// libraries from net.ts.
import {
  dns1035Label,
  dns1123Label,
  dns1123Subdomain,
  labelValue,
  qualifiedName,
} from "../../names.ts";
import { parseQuantity, type Quantity } from "../../quantity.ts";
import { parseRequestUri } from "../../rules/url.ts";
import {
  cost,
  exactRange,
  type Functions,
  globalOverload,
  memberOverload,
  merge,
  multiply,
  REGEX_COST_FACTOR,
  STRING_COST_FACTOR,
  scale,
  stringScanCost,
} from "../model/functions.ts";
import {
  boolType,
  doubleType,
  intType,
  list,
  opaque,
  optional,
  stringType,
} from "../model/types.ts";
import { CelError, int, List, Opaque, Optional } from "../model/values.ts";
import { net } from "./net.ts";
import { parseTimestamp } from "./time.ts";

export const quantityType = opaque("kubernetes.Quantity");
const semverType = opaque("kubernetes.Semver");
const formatType = opaque("kubernetes.NamedFormat");
const NANO = 1_000_000_000n;

/**
 * How Go holds a quantity: as an int64 of whole units, an int64 of fractions such as thousandths,
 * or an arbitrary-precision decimal. Only the first converts to an integer, so "1000m" and "1.5Gi"
 * do not (k8s.io/apimachinery/pkg/api/resource, AsInt64).
 */
type Representation = "whole" | "fractional" | "big";

const MAX_INT64 = 2n ** 63n - 1n;

/** @param text a valid quantity */
function representationOf(text: string): Representation {
  const [, whole = "", fraction = "", suffix = ""] = /^[+-]?0*(\d*)\.?(\d*)(.*)/.exec(text)!;
  const digits = (whole.length || 1) + fraction.length;
  // Go allows 11 digits before "Ki", and three fewer for each larger suffix.
  if (suffix.endsWith("i"))
    return fraction === "" && digits <= 11 - 3 * "KMGTPE".indexOf(suffix[0]!) ? "whole" : "big";
  const exponent =
    suffix.length > 1
      ? Number(suffix.slice(1))
      : 3 * ["n", "u", "m", "", "k", "M", "G", "T", "P", "E"].indexOf(suffix) - 9;
  const scale = exponent - fraction.length;
  if (BigInt(whole + fraction) > MAX_INT64 || scale < -9) return "big";
  return scale < 0 ? "fractional" : "whole";
}

function representationOfSum(a: QuantityValue, b: QuantityValue): Representation {
  if (a.representation === "big" || b.representation === "big") return "big";
  if (b.quantity.nano === 0n) return a.representation;
  return a.quantity.nano === 0n || a.representation === "whole" ? b.representation : "fractional";
}

class QuantityValue extends Opaque {
  readonly type = quantityType;
  readonly quantity: Quantity;
  readonly representation: Representation;
  constructor(quantity: Quantity, representation: Representation) {
    super();
    this.quantity = quantity;
    this.representation = representation;
  }
  equals(other: Opaque): boolean {
    return other instanceof QuantityValue && other.quantity.nano === this.quantity.nano;
  }
}

export function toQuantity(text: string): QuantityValue {
  try {
    return new QuantityValue(parseQuantity(text), representationOf(text));
  } catch (e) {
    throw new CelError((e as Error).message);
  }
}

function integerOf({ quantity: { nano }, representation }: QuantityValue): bigint {
  if (representation !== "whole" || nano / NANO >= 2n ** 63n)
    throw new CelError("cannot convert value to integer");
  return int(nano / NANO);
}

const order = (a: bigint, b: bigint): bigint => (a < b ? -1n : a > b ? 1n : 0n);
const comparison = (a: QuantityValue, b: QuantityValue) => order(a.quantity.nano, b.quantity.nano);
const plus = (a: QuantityValue, b: QuantityValue, sign = 1n) =>
  new QuantityValue(
    { ...a.quantity, nano: a.quantity.nano + sign * b.quantity.nano },
    representationOfSum(a, b),
  );
const plusInteger = (a: QuantityValue, b: bigint) =>
  plus(a, new QuantityValue({ ...a.quantity, nano: b * NANO }, "whole"));

const succeeds =
  (convert: (...args: never[]) => unknown) =>
  (...args: never[]): boolean => {
    try {
      convert(...args);
      return true;
    } catch (e) {
      if (e instanceof CelError) return false;
      throw e;
    }
  };

const VERSION =
  /^(0|[1-9]\d*)\.(0|[1-9]\d*)\.(0|[1-9]\d*)(?:-((?:0|[1-9]\d*|\d*[a-zA-Z-][\da-zA-Z-]*)(?:\.(?:0|[1-9]\d*|\d*[a-zA-Z-][\da-zA-Z-]*))*))?(?:\+([\da-zA-Z-]+(?:\.[\da-zA-Z-]+)*))?$/;

class Semver extends Opaque {
  readonly type = semverType;
  readonly numbers: readonly bigint[];
  readonly prerelease: readonly string[];
  constructor(text: string) {
    super();
    const m = VERSION.exec(text);
    if (!m)
      throw new CelError(
        text === "" ? "Version string empty" : `Invalid semantic version ${JSON.stringify(text)}`,
      );
    this.numbers = m.slice(1, 4).map(BigInt);
    this.prerelease = m[4]?.split(".") ?? [];
  }
  equals(other: Opaque): boolean {
    return other instanceof Semver && this.compare(other) === 0n;
  }
  compare(other: Semver): bigint {
    for (const [i, n] of this.numbers.entries())
      if (n !== other.numbers[i]) return order(n, other.numbers[i]!);
    const [a, b] = [this.prerelease, other.prerelease];
    // A release sorts after its pre-releases.
    if (a.length === 0 || b.length === 0) return BigInt(Math.sign(b.length - a.length));
    for (const [i, part] of a.entries()) {
      const their = b[i];
      if (their === undefined) return 1n;
      if (part !== their) return comparePart(part, their);
    }
    return a.length < b.length ? -1n : 0n;
  }
}

function comparePart(a: string, b: string): bigint {
  const [x, y] = [a, b].map((part) => (/^\d+$/.test(part) ? BigInt(part) : undefined));
  if (x !== undefined && y !== undefined) return order(x, y);
  if (x !== undefined || y !== undefined) return x !== undefined ? -1n : 1n;
  return a < b ? -1n : 1n;
}

/** With `normalize`, "v1.2" is read as 1.2.0. */
export function toSemver(text: string, normalize = false): Semver {
  if (!normalize) return new Semver(text);
  const parts = text.replace(/^v/, "").split(/\.(.*)/s, 2);
  const [major = "", rest] = parts;
  const [minor, patch] = rest === undefined ? [] : rest.split(/\.(.*)/s, 2);
  const given = [major, minor, patch]
    .filter((p) => p !== undefined && p !== "")
    .map((p) => p!.replace(/^0+(?=\d)/, ""));
  if (given.length < 3 && /[+-]/.test(given.at(-1) ?? ""))
    throw new CelError("short version cannot contain PreRelease/Build meta data");
  return new Semver([...given, "0", "0"].slice(0, Math.max(3, given.length)).join("."));
}

/**
 * Turns a name validator into a validator for name prefixes such as generateName, which may end in
 * a dash.
 */
const prefix = (check: (text: string) => string[]) => (text: string) =>
  check(text.endsWith("-") ? `${text.slice(0, -1)}a` : text);
const pattern = (expression: RegExp, error: string) => (text: string) =>
  expression.test(text) ? [] : [error];
const parserValidator = (read: (text: string) => unknown, error: string) => (text: string) => {
  try {
    read(text);
    return [];
  } catch (e) {
    if (!(e instanceof CelError)) throw e;
    return [error];
  }
};

function uri(text: string): string[] {
  const result = parseRequestUri(text);
  return result instanceof Error ? [result.message] : [];
}

/** Each format's validator, and the regular expression length that upstream uses for its cost. */
const formats: Readonly<Record<string, readonly [(text: string) => readonly string[], number]>> = {
  dns1123Label: [dns1123Label, 30],
  dns1123Subdomain: [dns1123Subdomain, 60],
  dns1035Label: [dns1035Label, 30],
  qualifiedName: [qualifiedName, 60],
  dns1123LabelPrefix: [prefix(dns1123Label), 30],
  dns1123SubdomainPrefix: [prefix(dns1123Subdomain), 60],
  dns1035LabelPrefix: [prefix(dns1035Label), 30],
  labelValue: [labelValue, 40],
  uri: [uri, 1105],
  uuid: [
    pattern(
      /^[0-9a-f]{8}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{12}$/i,
      "does not match the UUID format",
    ),
    86,
  ],
  byte: [
    pattern(/^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/, "invalid base64"),
    84,
  ],
  date: [parserValidator((text) => parseTimestamp(`${text}T00:00:00Z`), "invalid date"), 74],
  datetime: [parserValidator(parseTimestamp, "invalid datetime"), 74],
};

class Format extends Opaque {
  readonly type = formatType;
  readonly name: string;
  constructor(name: string) {
    super();
    this.name = name;
  }
  equals(other: Opaque): boolean {
    return other instanceof Format && other.name === this.name;
  }
}

function validate({ name }: Format, text: string): Optional {
  const errors = [...formats[name]![0](text)];
  return new Optional(errors.length > 0 ? new List(errors) : undefined);
}

const MAX_FORMAT_REGEX_LENGTH = 128;
const validationCost = cost(
  (s) => ({
    cost: scale(
      scale(s.sizeOf(1), STRING_COST_FACTOR),
      MAX_FORMAT_REGEX_LENGTH * REGEX_COST_FACTOR,
    ),
  }),
  ([format, text]) =>
    multiply(
      exactRange(Math.ceil((1 + (text as string).length) * STRING_COST_FACTOR)),
      exactRange(Math.ceil(formats[(format as Format).name]![1] * REGEX_COST_FACTOR)),
    ).max,
);

export const kubernetes: Functions = merge(
  net,
  {
    quantity: [
      globalOverload(
        "string_to_quantity",
        [stringType],
        quantityType,
        toQuantity,
        stringScanCost(),
      ),
    ],
    isQuantity: [
      globalOverload(
        "is_quantity_string",
        [stringType],
        boolType,
        succeeds(toQuantity),
        stringScanCost(),
      ),
    ],
    sign: [
      globalOverload("quantity_sign", [quantityType], intType, (q: QuantityValue) =>
        order(q.quantity.nano, 0n),
      ),
    ],
    isGreaterThan: [
      memberOverload(
        "quantity_is_greater_than",
        [quantityType, quantityType],
        boolType,
        (a: QuantityValue, b: QuantityValue) => comparison(a, b) > 0n,
      ),
    ],
    isLessThan: [
      memberOverload(
        "quantity_is_less_than",
        [quantityType, quantityType],
        boolType,
        (a: QuantityValue, b: QuantityValue) => comparison(a, b) < 0n,
      ),
    ],
    compareTo: [
      memberOverload("quantity_compare_to", [quantityType, quantityType], intType, comparison),
    ],
    asApproximateFloat: [
      memberOverload(
        "quantity_get_float",
        [quantityType],
        doubleType,
        (q: QuantityValue) => Number(q.quantity.nano) / 1e9,
      ),
    ],
    asInteger: [memberOverload("quantity_get_int", [quantityType], intType, integerOf)],
    isInteger: [
      memberOverload("quantity_is_integer", [quantityType], boolType, succeeds(integerOf)),
    ],
    add: [
      memberOverload(
        "quantity_add",
        [quantityType, quantityType],
        quantityType,
        (a: QuantityValue, b: QuantityValue) => plus(a, b),
      ),
      memberOverload("quantity_add_int", [quantityType, intType], quantityType, plusInteger),
    ],
    sub: [
      memberOverload(
        "quantity_sub",
        [quantityType, quantityType],
        quantityType,
        (a: QuantityValue, b: QuantityValue) => plus(a, b, -1n),
      ),
      memberOverload(
        "quantity_sub_int",
        [quantityType, intType],
        quantityType,
        (a: QuantityValue, b: bigint) => plusInteger(a, -b),
      ),
    ],
  },
  {
    semver: [
      globalOverload("string_to_semver", [stringType], semverType, toSemver, stringScanCost()),
      globalOverload(
        "string_bool_to_semver",
        [stringType, boolType],
        semverType,
        toSemver,
        stringScanCost(),
      ),
    ],
    isSemver: [
      globalOverload(
        "is_semver_string",
        [stringType],
        boolType,
        succeeds(toSemver),
        stringScanCost(),
      ),
      globalOverload(
        "is_semver_string_bool",
        [stringType, boolType],
        boolType,
        succeeds(toSemver),
        stringScanCost(),
      ),
    ],
    isGreaterThan: [
      memberOverload(
        "semver_is_greater_than",
        [semverType, semverType],
        boolType,
        (a: Semver, b: Semver) => a.compare(b) > 0n,
      ),
    ],
    isLessThan: [
      memberOverload(
        "semver_is_less_than",
        [semverType, semverType],
        boolType,
        (a: Semver, b: Semver) => a.compare(b) < 0n,
      ),
    ],
    compareTo: [
      memberOverload(
        "semver_compare_to",
        [semverType, semverType],
        intType,
        (a: Semver, b: Semver) => a.compare(b),
      ),
    ],
    major: [memberOverload("semver_major", [semverType], intType, (v: Semver) => v.numbers[0]!)],
    minor: [memberOverload("semver_minor", [semverType], intType, (v: Semver) => v.numbers[1]!)],
    patch: [memberOverload("semver_patch", [semverType], intType, (v: Semver) => v.numbers[2]!)],
  },
  Object.fromEntries(
    Object.keys(formats).map((name) => [
      `format.${name}`,
      [globalOverload(`format.${name}`, [], formatType, () => new Format(name))],
    ]),
  ),
  {
    "format.named": [
      globalOverload(
        "format-named",
        [stringType],
        optional(formatType),
        (name: string) => new Optional(Object.hasOwn(formats, name) ? new Format(name) : undefined),
      ),
    ],
    validate: [
      memberOverload(
        "format-validate",
        [formatType, stringType],
        optional(list(stringType)),
        validate,
        validationCost,
      ),
    ],
  },
);
