// Media types for the OpenAPI v2 document.

/** The media types of /openapi/v2, JSON first. */
export const v2MediaTypes = [
  "application/json",
  "application/com.github.proto-openapi.spec.v2@v1.0+protobuf",
] as const;

/**
 * The response's Content-Type. The type that clients request contains an "@", which is invalid in
 * that header.
 */
export const v2ContentTypes: Readonly<Record<(typeof v2MediaTypes)[number], string>> = {
  "application/json": "application/json",
  "application/com.github.proto-openapi.spec.v2@v1.0+protobuf":
    "application/com.github.proto-openapi.spec.v2.v1.0+protobuf",
};
