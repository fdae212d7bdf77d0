// The serializer of each media type. Each one's code loads on first use.
import type { Format } from "./media.ts";
import { jsonSerializer, type Serializer } from "./serializer.ts";

const loaders: Readonly<Record<Format, () => Promise<Serializer>>> = {
  json: async () => jsonSerializer,
  yaml: async () => (await import("./yaml.ts")).yamlSerializer,
  protobuf: async () => (await import("./protobuf.ts")).protobufSerializer,
  cbor: async () => (await import("./cbor.ts")).cborSerializer,
};

/** Even for a module that is loaded, `import` resolves its path again. */
const loaded = new Map<Format, Promise<Serializer>>();

export const serializerOf = (format: Format): Promise<Serializer> =>
  loaded.getOrInsertComputed(format, loaders[format]);
