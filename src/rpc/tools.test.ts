// Tests health and reflection, also with buf curl, which discovers the services by reflection.
//
// @integration

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fromBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { lacks } from "../testing/needs.ts";
import { connect, createClient } from "./client.ts";
import { KV } from "./gen/etcd/rpc_pb.ts";
import {
  Health,
  HealthCheckResponse_ServingStatus as Serving,
} from "./gen/grpc/health/v1/health_pb.ts";
import { ServerReflection } from "./gen/grpc/reflection/v1/reflection_pb.ts";
import { HealthStatus } from "./health.ts";
import { Code, type RpcError } from "./model/types.ts";
import { reflection } from "./reflection.ts";
import { createRpcServer, type RpcListener, service } from "./server.ts";

const health = new HealthStatus();
let listener: RpcListener;
beforeAll(async () => {
  const kv = service(KV, { range: ({ key }) => ({ count: BigInt(key.length) }) });
  listener = await createRpcServer({
    services: [kv, health.service, ...reflection([KV, Health])],
  }).listen({ host: "127.0.0.1", port: 0 });
});
afterAll(() => listener.close());

test("health is checked and watched", async () => {
  using channel = connect(listener.address);
  const client = createClient(Health, channel);
  expect((await client.check({})).status).toBe(Serving.SERVING);
  const unknown = await client.check({ service: "no.Such" }).catch((error) => error as RpcError);
  expect((unknown as RpcError).code).toBe(Code.NotFound);
  const seen: Serving[] = [];
  for await (const { status } of client.watch({ service: "etcdserverpb.KV" })) {
    seen.push(status);
    if (seen.length === 1) health.set("etcdserverpb.KV", true);
    if (seen.length === 2) health.set("etcdserverpb.KV", false);
    if (seen.length === 3) break;
  }
  expect(seen).toEqual([Serving.SERVICE_UNKNOWN, Serving.SERVING, Serving.NOT_SERVING]);
});

test("reflection lists services, and returns an error for unknown symbols", async () => {
  using channel = connect(listener.address);
  async function* requests() {
    yield { messageRequest: { case: "listServices" as const, value: "" } };
    yield { messageRequest: { case: "fileContainingSymbol" as const, value: "no.Such" } };
    yield {
      messageRequest: { case: "fileContainingSymbol" as const, value: "etcdserverpb.KV.Put" },
    };
  }
  const responses = [];
  for await (const { messageResponse } of createClient(
    ServerReflection,
    channel,
  ).serverReflectionInfo(requests()))
    responses.push(messageResponse);
  expect(responses[0]).toMatchObject({
    case: "listServicesResponse",
    value: { service: [{ name: "etcdserverpb.KV" }, { name: "grpc.health.v1.Health" }, {}, {}] },
  });
  expect(responses[1]).toMatchObject({
    case: "errorResponse",
    value: { errorCode: Code.NotFound },
  });
  expect(responses[2]).toMatchObject({ case: "fileDescriptorResponse" });
});

test("reflection is also served and listed as v1alpha", async () => {
  using channel = connect(listener.address);
  const older = reflection([])[1]!.desc;
  expect(older.typeName).toBe("grpc.reflection.v1alpha.ServerReflection");
  async function* requests() {
    yield { messageRequest: { case: "listServices", value: "" } };
    yield { messageRequest: { case: "fileContainingSymbol", value: older.typeName } };
  }
  const client = createClient(older, channel) as unknown as {
    serverReflectionInfo(requests: AsyncIterable<object>): AsyncIterable<object>;
  };
  const responses = [];
  for await (const response of client.serverReflectionInfo(requests())) responses.push(response);
  expect(responses[0]).toMatchObject({
    $typeName: "grpc.reflection.v1alpha.ServerReflectionResponse",
    messageResponse: {
      case: "listServicesResponse",
      value: { service: [{}, {}, { name: ServerReflection.typeName }, { name: older.typeName }] },
    },
  });
  const { fileDescriptorProto } = (
    responses[1] as { messageResponse: { value: { fileDescriptorProto: Uint8Array[] } } }
  ).messageResponse.value;
  const proto = fromBinary(FileDescriptorProtoSchema, fileDescriptorProto[0]!);
  expect([proto.name, proto.package]).toEqual([
    "grpc/reflection/v1alpha/reflection.proto",
    "grpc.reflection.v1alpha",
  ]);
});

const bufHome = mkdtempSync(join(tmpdir(), "kubun-buf-"));
afterAll(() => rmSync(bufHome, { recursive: true }));

const buf = Bun.which("buf", {
  PATH: `${import.meta.dir}/../../node_modules/.bin:${process.env.PATH}`,
});

describe.skipIf(lacks(["buf", buf !== null]))("buf curl", () => {
  const curl = async (...flags: string[]) => {
    const url = `http://127.0.0.1:${(listener.address as { port: number }).port}/`;
    const all = [buf!, "curl", ...flags.slice(0, -1), url + flags.at(-1)];
    const child = Bun.spawn(all, {
      stdout: "pipe",
      stderr: "pipe",
      cwd: "/",
      env: { ...process.env, HOME: bufHome },
    });
    const [out, err] = await Promise.all([
      new Response(child.stdout).text(),
      new Response(child.stderr).text(),
    ]);
    return { out: out.replace(/\s/g, ""), err, code: await child.exited };
  };

  for (const protocol of ["grpc", "grpcweb", "connect"]) {
    test(`calls a method it knows by reflection, over ${protocol}`, async () => {
      const flags = ["--http2-prior-knowledge", "--protocol", protocol, "-d", '{"key":"YWJj"}'];
      expect(await curl(...flags, "etcdserverpb.KV/Range")).toEqual({
        out: '{"count":"3"}',
        err: "",
        code: 0,
      });
    });
  }
});
