// Generates two versions of a schema, the conversions between them, and their values. Each string
// of a value is unique, so that a test can follow it through any conversion.

// biome-ignore lint/suspicious/noExplicitAny: the values' types are generated
export type Value = any;
type Schema = Record<string, unknown>;
type Convert = (value: Value) => Value;

/** The indexes of the two versions. */
export type Side = 0 | 1;

/** How some fields of an object differ between the versions. */
export interface Change {
  readonly name: string;
  readonly properties: readonly [Schema, Schema];
  /** From each side to the other. They take the object, and return their own fields. */
  readonly convert: readonly [Convert, Convert];
  generate(side: Side): Value;
}

const text = { type: "string" };

const mapValues = (record: Value, convert: Convert): Value =>
  record && Object.fromEntries(Object.entries(record).map(([key, each]) => [key, convert(each)]));

const flipped = ({ name, properties, convert, generate }: Change): Change => ({
  name: `reversed ${name}`,
  properties: [properties[1], properties[0]],
  convert: [convert[1], convert[0]],
  generate: (side) => generate(side ? 0 : 1),
});

export const schemaOf = ({ properties }: Change, side: Side): Schema => ({
  type: "object",
  properties: properties[side],
});

export class Evolution {
  /** Makes the next string or map nearly as large as an object can be. */
  inflates = false;
  /** Makes strings that one version refuses, or for which a conversion throws. */
  spoils = false;
  readonly #random: () => number;
  #count = 0;

  constructor(random: () => number) {
    this.#random = random;
  }

  below(limit: number): number {
    return Math.floor(this.#random() * limit);
  }

  pick<T>(values: readonly T[]): T {
    return values[this.below(values.length)]!;
  }

  token(): string {
    return `t${this.#count++}`;
  }

  /** An object with a few changes, and one field that both versions have. */
  object(depth: number): Change {
    const changes = [this.#same(), ...this.#times(1 + this.below(3), () => this.#change(depth))];
    const merged = (parts: Value[]): Value => Object.assign({}, ...parts);
    const converter = (side: Side) => (object: Value) =>
      merged(changes.map(({ convert }) => convert[side](object)));
    return {
      name: `{${changes.map(({ name }) => name).join(", ")}}`,
      properties: [
        merged(changes.map(({ properties }) => properties[0])),
        merged(changes.map(({ properties }) => properties[1])),
      ],
      convert: [converter(0), converter(1)],
      generate: (side) =>
        merged(changes.map((each, i) => (i === 0 || this.below(6) ? each.generate(side) : {}))),
    };
  }

  #times<T>(count: number, make: () => T): T[] {
    return Array.from({ length: count }, make);
  }

  #field(): string {
    return `f${this.#count++}`;
  }

  #takesInflation(): boolean {
    const takes = this.inflates;
    this.inflates = false;
    return takes;
  }

  #change(depth: number): Change {
    const flat = [
      () => this.#added(),
      () => this.#addedMap(),
      () => this.#renamed(),
      () => this.#defaulted(),
      () => this.#narrowed(),
    ];
    const nested = [
      (inner: Change) => this.#nested(inner),
      (inner: Change) => this.#list(inner),
      (inner: Change) => this.#record(inner),
      (inner: Change) => this.#firstOfList(inner),
      (inner: Change) => this.#filteredList(inner),
      (inner: Change) => this.#filteredMap(inner),
      (inner: Change) => this.#listForMap(inner),
    ];
    const isNested = depth > 0 && this.below(3) > 0;
    const change = isNested ? this.pick(nested)(this.object(depth - 1)) : this.pick(flat)();
    return this.below(3) ? change : flipped(change);
  }

  /** One field in each version. */
  #mapped(
    name: string,
    fields: readonly [string, string],
    schemas: readonly [Schema, Schema],
    convert: readonly [Convert, Convert],
    generate: (side: Side) => Value,
  ): Change {
    const converter = (side: Side) => (object: Value) => {
      const value = object[fields[side]];
      return { [fields[1 - side]!]: value === undefined ? undefined : convert[side](value) };
    };
    return {
      name,
      properties: [{ [fields[0]]: schemas[0] }, { [fields[1]]: schemas[1] }],
      convert: [converter(0), converter(1)],
      generate: (side) => ({ [fields[side]]: generate(side) }),
    };
  }

  #kept(name: string, schemas: readonly [Schema, Schema], generate = () => this.token()): Change {
    const field = this.#field();
    const same: Convert = (value) => value;
    return this.#mapped(name, [field, field], schemas, [same, same], generate);
  }

  #same(): Change {
    return this.#kept("same", [text, text]);
  }

  #defaulted(): Change {
    return this.#kept("defaulted", [text, { ...text, default: "standard" }]);
  }

  #renamed(): Change {
    const same: Convert = (value) => value;
    const fields = [this.#field(), this.#field()] as const;
    return this.#mapped("renamed", fields, [text, text], [same, same], () => this.token());
  }

  /** The second version allows fewer values. Its conversion either throws, or does not notice. */
  #narrowed(): Change {
    const field = this.#field();
    const throws = this.below(2) === 0;
    const narrow: Convert = (value) => {
      if (throws && value.length > 12) throw new Error("too long");
      return value;
    };
    return this.#mapped(
      "narrowed",
      [field, field],
      [text, { ...text, maxLength: 12 }],
      [narrow, (value) => value],
      (side) => this.token() + (this.spoils && side === 0 ? "-".repeat(12) : ""),
    );
  }

  #onlyInSecond(name: string, schema: Schema, generate: () => Value): Change {
    const field = this.#field();
    return {
      name,
      properties: [{}, { [field]: schema }],
      convert: [() => ({}), () => ({})],
      generate: (side) => (side ? { [field]: generate() } : {}),
    };
  }

  #added(): Change {
    const padding = (): string =>
      this.#takesInflation() ? "-".repeat(this.pick([100_000, 300_000, 1_000_000])) : "";
    return this.#onlyInSecond("added", text, () => this.token() + padding());
  }

  #addedMap(): Change {
    const size = (): number => (this.#takesInflation() ? 3500 : 1 + this.below(3));
    return this.#onlyInSecond("added map", { type: "object", additionalProperties: text }, () =>
      Object.fromEntries(this.#times(size(), () => [`k${this.#count++}`, this.token()])),
    );
  }

  #around(
    name: string,
    inner: Change,
    wrap: (schema: Schema) => Schema,
    each: (value: Value, convert: Convert) => Value,
    generate: (item: () => Value) => Value,
  ): Change {
    const field = this.#field();
    return this.#mapped(
      `${name} ${inner.name}`,
      [field, field],
      [wrap(schemaOf(inner, 0)), wrap(schemaOf(inner, 1))],
      [(value) => each(value, inner.convert[0]), (value) => each(value, inner.convert[1])],
      (side) => generate(() => inner.generate(side)),
    );
  }

  #nested(inner: Change): Change {
    return this.#around(
      "object",
      inner,
      (schema) => schema,
      (value, convert) => convert(value),
      (item) => item(),
    );
  }

  #list(inner: Change): Change {
    const [key] = Object.keys(inner.properties[0]);
    const keyed = (items: Schema): Schema => ({
      type: "array",
      items: { ...items, required: [key] },
      "x-kubernetes-list-type": "map",
      "x-kubernetes-list-map-keys": [key],
    });
    const isKeyed = this.below(2) === 0;
    return this.#around(
      isKeyed ? "keyed list" : "list",
      inner,
      isKeyed ? keyed : (items) => ({ type: "array", items }),
      (items, convert) => items.map(convert),
      (item) => this.#times(1 + this.below(3), item),
    );
  }

  #record(inner: Change): Change {
    return this.#around(
      "map",
      inner,
      (additionalProperties) => ({ type: "object", additionalProperties }),
      mapValues,
      (item) => Object.fromEntries(this.#times(2, () => [`k${this.#count++}`, item()])),
    );
  }

  #firstOfList(inner: Change): Change {
    const [up, down] = inner.convert;
    return this.#mapped(
      `one or many ${inner.name}`,
      [this.#field(), this.#field()],
      [schemaOf(inner, 0), { type: "array", items: schemaOf(inner, 1) }],
      [(item) => [up(item)], ([first]) => first && down(first)],
      (side) =>
        side ? this.#times(1 + this.below(3), () => inner.generate(1)) : inner.generate(0),
    );
  }

  #filteredList(inner: Change): Change {
    const [up, down] = inner.convert;
    const properties = { ...inner.properties[1], isNew: { type: "boolean" } };
    const item = (side: Side): Value => ({
      ...inner.generate(side),
      ...(side && this.below(2) && { isNew: true }),
    });
    return this.#mapped(
      `filtered list ${inner.name}`,
      [this.#field(), this.#field()],
      [
        { type: "array", items: schemaOf(inner, 0) },
        { type: "array", items: { type: "object", properties } },
      ],
      [(items) => items.map(up), (items) => items.filter(({ isNew }: Value) => !isNew).map(down)],
      (side) => this.#times(1 + this.below(4), () => item(side)),
    );
  }

  #filteredMap(inner: Change): Change {
    const [up, down] = inner.convert;
    const properties = { ...inner.properties[1], isNew: { type: "boolean" } };
    const entry = (side: Side): [string, Value] => [
      `k${this.#count++}`,
      { ...inner.generate(side), ...(side && this.below(3) && { isNew: true }) },
    ];
    const withoutNew = (map: Value): Value =>
      Object.fromEntries(Object.entries<Value>(map).filter(([, { isNew }]) => !isNew));
    return this.#mapped(
      `filtered map ${inner.name}`,
      [this.#field(), this.#field()],
      [
        { type: "object", additionalProperties: schemaOf(inner, 0) },
        { type: "object", additionalProperties: { type: "object", properties } },
      ],
      [(map) => mapValues(map, up), (map) => mapValues(withoutNew(map), down)],
      (side) => Object.fromEntries(this.#times(1 + this.below(2), () => entry(side))),
    );
  }

  #listForMap(inner: Change): Change {
    const [up, down] = inner.convert;
    const items = {
      type: "object",
      required: ["id"],
      properties: { ...inner.properties[1], id: text },
    };
    const ids = (): string[] => this.#times(1 + this.below(3), () => `k${this.#count++}`).reverse();
    return this.#mapped(
      `map or list ${inner.name}`,
      [this.#field(), this.#field()],
      [
        { type: "object", additionalProperties: schemaOf(inner, 0) },
        { type: "array", items },
      ],
      [
        (map) => Object.entries(map).map(([id, item]) => ({ id, ...up(item) })),
        (list) => Object.fromEntries(list.map((item: Value) => [item.id, down(item)])),
      ],
      (side) =>
        side
          ? ids().map((id) => ({ id, ...inner.generate(1) }))
          : Object.fromEntries(ids().map((id) => [id, inner.generate(0)])),
    );
  }
}
