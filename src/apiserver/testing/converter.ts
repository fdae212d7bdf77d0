import { testPki } from "../../testing/certificates.ts";

/**
 * A conversion webhook that renames one field of the spec. @param names the field's name in v1, v2
 * and so on
 */
export function startConverter(names: readonly string[]): { conversion: object } & AsyncDisposable {
  const pki = testPki();
  const nameIn = (apiVersion: string): string => names[Number(apiVersion.at(-1)) - 1]!;
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    tls: pki.issue("webhook"),
    async fetch(message) {
      const { request, ...review } = await message.json();
      const to = nameIn(request.desiredAPIVersion);
      const convertedObjects = (
        request.objects as { apiVersion: string; spec?: Record<string, unknown> }[]
      ).map(({ spec, ...object }) => ({
        ...object,
        apiVersion: request.desiredAPIVersion,
        spec: spec && {
          ...spec,
          [nameIn(object.apiVersion)]: undefined,
          [to]: spec[nameIn(object.apiVersion)],
        },
      }));
      return Response.json({
        ...review,
        response: { uid: request.uid, convertedObjects, result: { status: "Success" } },
      });
    },
  });
  const clientConfig = { url: `https://localhost:${server.port}/`, caBundle: btoa(pki.ca) };
  return {
    conversion: {
      strategy: "Webhook",
      webhook: { clientConfig, conversionReviewVersions: ["v1"] },
    },
    [Symbol.asyncDispose]: () => server.stop(true),
  };
}
