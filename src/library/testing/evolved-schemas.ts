// Generates two or three versions of a schema, the conversions between them, and their values. Each string
// of a value is unique, so that a test can follow it through any conversion.

// biome-ignore lint/suspicious/noExplicitAny: the values' types are generated
export type Value = any;
type Schema = Record<string, unknown>;
type Convert = (value: Value) => Value;

/** The indexes of the two versions. */
type Side = 0 | 1;

/** How some fields of an object differ between the versions. */
interface Change {
  readonly name: string;
  readonly properties: readonly [Schema, Schema];
  /** From each side to the other. They take the object, and return their own fields. */
  readonly convert: readonly [Convert, Convert];
  generate(side: Side): Value;
}

/** The versions of a spec, oldest first. */
export interface Lineage {
  readonly schemas: readonly Schema[];
  /** `up` and `down` between each version and the next. */
  readonly steps: readonly (readonly [Convert, Convert])[];
  generate(version: number): Value;
}

/** A limit that only one version has: its schemas without and with it, and a value on each side. */
interface Bound {
  readonly schemas: readonly [Schema, Schema];
  readonly within: (token: () => string) => Value;
  readonly beyond: (token: () => string) => Value;
  readonly allows: (value: Value) => boolean;
  /** The nearest value within it. */
  readonly clamp: Convert;
}

const text = { type: "string" };

const texts = { type: "array", items: text };

const bounds: readonly ((limit: number) => Bound)[] = [
  (limit) => ({
    schemas: [text, { ...text, maxLength: limit }],
    within: (token) => token(),
    beyond: (token) => token().padEnd(limit + 1, "-"),
    allows: (value) => value.length <= limit,
    clamp: () => "long",
  }),
  (limit) => ({
    schemas: [{ type: "integer" }, { type: "integer", maximum: limit * 1000 }],
    within: () => limit,
    beyond: () => limit * 1000 + 1,
    allows: (value) => value <= limit * 1000,
    clamp: () => limit * 1000,
  }),
  (limit) => ({
    schemas: [texts, { ...texts, maxItems: limit }],
    within: (token) => [token()],
    beyond: (token) => Array.from({ length: limit + 1 }, token),
    allows: (value) => value.length <= limit,
    clamp: (value) => value.slice(0, limit),
  }),
  () => ({
    schemas: [
      { ...text, enum: ["public", "private", "vault"] },
      { ...text, enum: ["public", "private"] },
    ],
    within: () => "private",
    beyond: () => "vault",
    allows: (value) => value !== "vault",
    clamp: () => "private",
  }),
];

/** Gives each object of the schema that has fields one more. */
function withField(schema: Value, name: string): Schema {
  const inner = (each: Value): Value => each && withField(each, name);
  const { items, additionalProperties, properties } = schema;
  return {
    ...schema,
    ...(items && { items: inner(items) }),
    ...(additionalProperties && { additionalProperties: inner(additionalProperties) }),
    ...(properties && { properties: { ...mapValues(properties, inner), [name]: text } }),
  };
}

const mapValues = (record: Value, convert: Convert): Value =>
  record && Object.fromEntries(Object.entries(record).map(([key, each]) => [key, convert(each)]));

const flipped = ({ name, properties, convert, generate }: Change): Change => ({
  name: `reversed ${name}`,
  properties: [properties[1], properties[0]],
  convert: [convert[1], convert[0]],
  generate: (side) => generate(side ? 0 : 1),
});

const schemaOf = ({ properties }: Change, side: Side): Schema => ({
  type: "object",
  properties: properties[side],
});

export class Evolution {
  /** Makes the next string or map nearly as large as an object can be. */
  inflates = false;
  /** Makes values that are beyond the bound of another version. */
  spoils = false;
  /** How many of these it has made, and how many of them no conversion maps. */
  readonly spoiled = { all: 0, unmapped: 0 };
  /** Whether a version has a bound that no conversion keeps. */
  hasUnmappedBound = false;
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

  /** A third version moves all fields into an object, adds one to each object, and has more changes. */
  lineage(count: 2 | 3): Lineage {
    const first = this.#object(2);
    const schemas = [schemaOf(first, 0), schemaOf(first, 1)];
    if (count === 2)
      return { schemas, steps: [first.convert], generate: (each) => first.generate(each as Side) };
    const second = this.#object(1);
    const added = this.#field();
    const moved = withField(schemas[1], added);
    const withAdded = (value: Value, schema: Value): Value => {
      if (Array.isArray(value)) return value.map((item) => withAdded(item, schema.items));
      if (typeof value !== "object") return value;
      const members = Object.entries(value).map(([name, member]) => [
        name,
        withAdded(member, schema.properties?.[name] ?? schema.additionalProperties),
      ]);
      if (schema.properties && this.below(3) === 0) members.push([added, this.token()]);
      return Object.fromEntries(members);
    };
    const pick = (spec: Value, properties: Schema): Value =>
      Object.fromEntries(Object.keys(properties).map((name) => [name, spec[name]]));
    const early = (convert: Convert) => (spec: Value) => ({
      ...convert(spec),
      ...pick(spec, second.properties[0]),
    });
    const objectOf = (...parts: Schema[]): Schema => ({
      type: "object",
      properties: Object.assign({}, ...parts),
    });
    return {
      schemas: [
        ...first.properties.map((each) => objectOf(each, second.properties[0])),
        { ...objectOf({ moved }, second.properties[1]), required: ["moved"] },
      ],
      steps: [
        [early(first.convert[0]), early(first.convert[1])],
        [
          (spec) => ({ moved: pick(spec, first.properties[1]), ...second.convert[0](spec) }),
          (spec) => ({ ...pick(spec.moved, first.properties[1]), ...second.convert[1](spec) }),
        ],
      ],
      generate: (version) =>
        version < 2
          ? { ...first.generate(version as Side), ...second.generate(0) }
          : { moved: withAdded(first.generate(1), moved), ...second.generate(1) },
    };
  }

  /** An object with a few changes, and one field that both versions have. */
  #object(depth: number): Change {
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
      () => flipped(this.#narrowed()),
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
    const change = isNested ? this.pick(nested)(this.#object(depth - 1)) : this.pick(flat)();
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

  /** The second version allows fewer values. Its conversion maps the others, throws, or passes them. */
  #narrowed(): Change {
    const { schemas, within, beyond, allows, clamp } = this.pick(bounds)(12 + this.below(90));
    const reaction = this.pick(["maps", "throws", "passes"]);
    this.hasUnmappedBound ||= reaction !== "maps";
    const narrow: Convert = (value) => {
      if (allows(value) || reaction === "passes") return value;
      if (reaction === "throws") throw new Error("beyond the bound");
      return clamp(value);
    };
    const field = this.#field();
    const fields = [field, this.below(2) ? field : this.#field()] as const;
    return this.#mapped("narrowed", fields, schemas, [narrow, (value) => value], (side) => {
      if (!this.spoils || side === 1) return within(() => this.token());
      this.spoiled.all++;
      if (reaction !== "maps") this.spoiled.unmapped++;
      return beyond(() => this.token());
    });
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
