// The build of cbor-x that does not call `new Function`, which workerd and strict content security
// policies forbid.
export { Decoder, Encoder, Tag } from "cbor-x/index-no-eval";
