// The serializer of each media type. Each one's code loads on first use.
import type { Format } from "./media.ts";
import { jsonSerializer, type Serializer } from "./serializer.ts";

const loaders: Readonly<Record<Format, () => Promise<Serializer>>> = {
  json: async () => jsonSerializer,
  yaml: async () => (await import("./yaml.ts")).yamlSerializer,
  protobuf: async () => (await import("./protobuf.ts")).protobufSerializer,
  cbor: async () => (await import("./cbor.ts")).cborSerializer,
};

export const serializerOf = (format: Format): Promise<Serializer> => loaders[format]();
