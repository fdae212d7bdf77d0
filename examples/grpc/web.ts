// Counts pods over gRPC-Web: `bun web.ts URL`, where the URL is that of `kubectl proxy`.
import { createClient } from "@connectrpc/connect";
import { createGrpcWebTransport } from "@connectrpc/connect-web";
import { Objects } from "kubun/cluster/v1";

const baseUrl = process.argv[2] ?? "http://127.0.0.1:8001";
const objects = createClient(Objects, createGrpcWebTransport({ baseUrl }));
const { items } = await objects.list({ apiVersion: "v1", kind: "Pod", namespace: "default" });
console.log(`${items.length} pods`);
