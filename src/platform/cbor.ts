// cbor-x without its optional native addon, which occasionally crashes Bun.
import "./cbor-environment.ts";

export { Decoder, Encoder, Tag } from "cbor-x";
