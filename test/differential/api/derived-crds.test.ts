// Gives the same values to a schema, and to its derived CRD on both API servers.
//
// @long
// @peers upstream
// @reads src/client/schema- src/client/structural-schema.ts src/client/custom-resource.ts
import { expect, test } from "bun:test";
import { z } from "zod";
import { customResource } from "../../../src/client/custom-resource.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { until } from "../../../src/testing/until.ts";
import { upstreamProgram } from "../setup.ts";
import { startServers } from "./servers.ts";

const numbers = [-1e39, -5, -2, -1.5, -1, -0.5, -0.07, 0, 0.07, 0.3, 0.5, 1, 1.5, 2, 2.5, 5, 1e39];
const bounded = [-1.5, -0.5, 0.5, 1.5].flatMap((limit) =>
  [z.number(), z.int()].flatMap((base) => [
    base.lt(limit),
    base.lte(limit),
    base.gt(limit),
    base.gte(limit),
  ]),
);

const cases: [schema: z.ZodType, values: unknown[]][] = [
  ...[z.float32(), z.float64(), z.int32(), z.number().lt(1.5).nullable(), ...bounded].map(
    (schema): [z.ZodType, unknown[]] => [schema, numbers],
  ),
  [z.number().multipleOf(0.01), [-1, -0.07, 0, 0.07, 0.075, 5]],
  [z.number().multipleOf(0.3), [0, 0.3, 0.5, 1, 1.5, 3]],
  [z.number().multipleOf(0.5), [-1.5, -0.07, 0, 0.3, 1, 2.5]],
  [z.number().multipleOf(2.5), [-5, 0, 1, 1.5, 2.5, 5]],
  [z.hostname(), ["my-db", "db-0.my-db.ns1", "example.com.", "10.0.0.1", "-a", "a b", ""]],
  [z.url(), ["https://example.com#top", "https://a/100%", "mailto:a@b", "/path", "example.com"]],
  [z.email(), ["a@example.com", "A <a@example.com>", "a"]],
  [z.email({ pattern: z.regexes.html5Email }), ["a..b@c", "a"]],
  [z.ipv6(), ["::1", "1:2:3:4:5:6:7::", "1:2:3", "10.0.0.1"]],
  [z.uuid(), ["00000000-0000-0000-0000-000000000000", "0".repeat(32)]],
  [z.iso.datetime({ offset: true }), ["2026-01-02T03:04:05.678+01:00", "2026-01-02"]],
  [z.base64(), ["", "YQ==", "Y"]],
  [z.string().regex(/^ab$/i), ["AB", "abc"]],
  [z.string().regex(/^a/i).regex(/z$/), ["Az", "AZ"]],
  [z.string().regex(/^a\s[\s-]$/), ["a\u00a0\u2003", "a -", "ab-"]],
  [z.string().regex(/^\u00e9[\u{1F600}-\u{1F64F}]\p{Script=Greek}$/u), ["é😀α", "é😀a"]],
  [z.literal(["a", null]), ["a", null, "b"]],
  [z.object({ a: z.unknown() }), [{ a: null }, { a: [1] }]],
  [z.array(z.unknown()), [[null, 1]]],
];

test.skipIf(lacks(upstreamProgram("kube-apiserver"), "etcd"))(
  "a derived CRD accepts and refuses what its schema does",
  async () => {
    const shape = cases.map(([schema], i) => [`f${i}`, schema.optional()]);
    const { crd } = customResource({
      group: "example.com",
      version: "v1",
      kind: "Sample",
      plural: "samples",
      scope: "Cluster",
      spec: z.object(Object.fromEntries(shape)),
    });
    const path = "/apis/example.com/v1/samples";
    await using servers = await startServers();
    const different: string[] = [];
    for (const [side, server] of servers.both.entries()) {
      const { code, text } = await server.send({
        method: "POST",
        path: "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
        body: JSON.parse(JSON.stringify(crd)),
      });
      expect(code, text).toBe(201);
      await until("samples", async () => (await server.send({ method: "GET", path })).code === 200);
      const checks = cases.flatMap(([schema, values], i) =>
        values.map(async (value) => {
          const object = {
            apiVersion: "example.com/v1",
            kind: "Sample",
            metadata: { name: "a" },
            spec: { [`f${i}`]: value },
          };
          const body = Buffer.from(JSON.stringify(object));
          const response = await server.send({ method: "POST", path: `${path}?dryRun=All`, body });
          if (response.code === (schema.safeParse(value).success ? 201 : 422)) return;
          const subject = JSON.stringify([z.toJSONSchema(schema), value]);
          different.push(
            `${side ? "upstream" : "kubun"}: ${subject}: ${response.text.slice(0, 250)}`,
          );
        }),
      );
      await Promise.all(checks);
    }
    expect(different).toEqual([]);
  },
  200_000,
);
