import { describe } from "bun:test";
import { contract } from "./testing/contract.ts";
import { startEtcdDatastore } from "./testing.ts";

describe("etcdv3 on kubun's store", () => contract(startEtcdDatastore));
