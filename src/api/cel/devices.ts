// Selectors of devices: expressions over the variable `device`
// (k8s.io/dynamic-resource-allocation/cel).
import type * as resource from "../gen/resource/v1.ts";
import { toQuantity, toSemver } from "./library/kubernetes.ts";
import { CALL_LIMIT, type Compiled, compileExpression, formatType, Meter, quantityType, types, type Value } from "./mod.ts";
import { CelError, Entries, List, type MapValue, runtimeType } from "./model/values.ts";

/** Characters, or entries, that a ResourceSlice has room for. */
const LONGEST_DOMAIN = 63;
const LONGEST_NAME = 32;
const LONGEST_VALUE = 64;
const MOST_ENTRIES = 32;

const text = (most: number): types.Type => ({ ...types.stringType, most });
/** By domain, then by name. */
const byDomain = (value: types.Type) => types.map(text(LONGEST_DOMAIN), types.map(text(LONGEST_NAME), value, MOST_ENTRIES), MOST_ENTRIES);

const fields: [name: string, type: types.Type][] = [
  ["driver", text(LONGEST_DOMAIN)],
  ["attributes", byDomain({ ...types.dynType, most: LONGEST_VALUE, isSizedAsField: true })],
  ["capacity", byDomain(quantityType)],
];
const deviceType = (shared: boolean) =>
  types.object("kubernetes.DRADevice", new Map([...fields, ...(shared ? [["allowMultipleAllocations", types.boolType] as const] : [])]));

/**
 * Compiles a selector, or says what is wrong with it.
 * @param shared devices may say whether several claims can have them
 */
export function compileSelector(source: string, shared = false): Compiled | { error: string } {
  const compiled = compileExpression(source, { variables: { device: deviceType(shared) }, hasBind: true });
  if ("error" in compiled) return compiled;
  const { kind } = compiled.type;
  if (kind !== "bool" && kind !== "dyn") return { error: `must evaluate to bool or the unknown type, not ${formatType(compiled.type)}` };
  return compiled;
}

export const isTooCostly = ({ mostCost }: Compiled): boolean => mostCost > CALL_LIMIT;

const none = new Entries();

/** Attributes or capacities by domain. One that the device has nothing of is empty, so that looking there is no error. */
class Domains extends Entries {
  override get(domain: Value): Value {
    return super.get(domain) ?? none;
  }
  override has(domain: Value): boolean {
    return super.get(domain) !== undefined;
  }
}

function attributeValue({ int, bool, string, version, ...lists }: resource.DeviceAttribute): Value {
  const list = lists.ints?.map(BigInt) ?? lists.bools ?? lists.strings ?? lists.versions?.map((text) => toSemver(text));
  if (list) return new List([...list]);
  if (int !== undefined) return BigInt(int);
  const value = bool ?? string ?? (version !== undefined ? toSemver(version) : undefined);
  if (value === undefined) throw new CelError("unsupported attribute value");
  return value;
}

/** A name without a domain is one of the driver's own. */
function byDomainOf<T>(driver: string, properties: Readonly<Record<string, T>>, convert: (property: T) => Value): MapValue {
  const domains = new Map<string, Entries>();
  for (const [name, property] of Object.entries(properties)) {
    const at = name.indexOf("/");
    const domain = at < 0 ? driver : name.slice(0, at);
    const entries = domains.get(domain) ?? new Entries();
    domains.set(domain, entries.add(name.slice(at + 1), convert(property)));
  }
  const all = new Domains();
  for (const [domain, entries] of domains) all.add(domain, entries);
  return all;
}

/** A device as selectors see it. */
export function deviceValue(
  driver: string,
  { attributes = {}, capacity = {}, allowMultipleAllocations = false }: resource.Device,
): MapValue {
  return new Entries()
    .add("driver", driver)
    .add("allowMultipleAllocations", allowMultipleAllocations)
    .add("attributes", byDomainOf(driver, attributes, attributeValue))
    .add(
      "capacity",
      byDomainOf(driver, capacity, ({ value }) => toQuantity(value)),
    );
}

/** Whether the selector wants the device. Throws what a CEL expression throws. */
export function selects({ program }: Compiled, device: MapValue): boolean {
  const result = program((name) => (name === "device" ? device : undefined), new Meter(CALL_LIMIT));
  if (typeof result !== "boolean")
    throw new CelError(`CEL result of type ${formatType(runtimeType(result))} could not be converted to bool`);
  return result;
}
