import { describe, expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { connectOptions, kubeletOrigin, type PodStream, podLocation } from "./location.ts";

const node = {
  metadata: { name: "n" },
  spec: {},
  status: {
    addresses: [
      { type: "Hostname", address: "n" },
      { type: "InternalIP", address: "10.0.0.1" },
    ],
    daemonEndpoints: { kubeletEndpoint: { Port: 1234 } },
  },
} as core.Node;
const pod = (...containers: string[]): core.Pod =>
  ({
    metadata: { name: "p", namespace: "ns" },
    spec: { containers: containers.map((name) => ({ name })) },
  }) as core.Pod;
const at = (kind: PodStream, query: string, p = pod("a"), n: core.Node | undefined = node) =>
  podLocation(kind, p, n, new URLSearchParams(query))?.path;

test("a node is reached at its internal address and the port that it reports", () => {
  expect(kubeletOrigin(node)).toBe("https://10.0.0.1:1234");
  expect(() => kubeletOrigin({ metadata: {}, spec: {}, status: {} })).toThrow(
    "no preferred addresses found",
  );
});

test("a simulated node's name is not looked up", () => {
  const named = { ...node, status: { addresses: [{ type: "Hostname", address: "n" }] } };
  const metadata = { name: "n", annotations: { "kwok.x-k8s.io/node": "fake" } };
  expect(kubeletOrigin(named)).toBe("https://n:10250");
  expect(() => kubeletOrigin({ ...named, metadata })).toThrow(
    "node n is simulated, and has no kubelet",
  );
  expect(kubeletOrigin({ ...node, metadata })).toBe("https://10.0.0.1:1234");
});

describe("podLocation", () => {
  const rows: [kind: PodStream, query: string, path: string][] = [
    ["log", "", "/containerLogs/ns/p/a"],
    ["log", "follow=true&tailLines=0&container=a", "/containerLogs/ns/p/a?follow=true&tailLines=0"],
    [
      "exec",
      "command=sh&command=-c&stdin=true&stdout=true",
      "/exec/ns/p/a?input=1&output=1&command=sh&command=-c",
    ],
    [
      "exec",
      "command=ls&stdin=False&stdout=True&stderr=True&tty=False",
      "/exec/ns/p/a?output=1&error=1&command=ls",
    ],
    [
      "log",
      "follow&previous=False&timestamps=yes",
      "/containerLogs/ns/p/a?follow=true&timestamps=true",
    ],
    ["attach", "stdout=true&tty=true&stderr=false", "/attach/ns/p/a?output=1&tty=1"],
    ["portforward", "ports=80&ports=81", "/portForward/ns/p?port=80&port=81"],
  ];
  for (const [kind, query, path] of rows)
    test(`${kind} ${query}`, () => expect(at(kind, query)).toBe(path));

  const bad: [kind: PodStream, query: string, p: core.Pod, says: string][] = [
    [
      "log",
      "",
      pod("a", "b"),
      "a container name must be specified for pod p, choose one of: [a b]",
    ],
    ["log", "container=z", pod("a"), "container z is not valid for pod p"],
    [
      "log",
      "tailLines=-1",
      pod("a"),
      "tailLines: Invalid value: -1: must be greater than or equal to 0",
    ],
    [
      "log",
      "stream=Stderr",
      pod("a"),
      'PodLogOptions "p" is invalid: stream: Forbidden: may not be specified',
    ],
    ["exec", "stdout=true", pod("a"), "command is required"],
    ["exec", "command=x", pod("a"), "you must specify at least 1 of stdin, stdout, stderr"],
  ];
  for (const [kind, query, p, says] of bad)
    test(`refuses ${kind} ${query}`, () => expect(() => at(kind, query, p)).toThrow(says));

  test("a pod without a node has an empty log, and nothing to attach to", () => {
    expect(podLocation("log", pod("a"), undefined, new URLSearchParams())).toBeUndefined();
    expect(() =>
      podLocation("exec", pod("a"), undefined, new URLSearchParams("command=x&stdout=1")),
    ).toThrow("pod p does not have a host assigned");
  });
});

test("admission sees the options of a stream as upstream's kinds have them", () => {
  const options = (kind: "exec" | "attach" | "portforward", query: string) =>
    connectOptions(kind, new URLSearchParams(query));
  expect(options("exec", "command=ls&command=-l&stdout=true&tty=false&container=c")).toEqual({
    stdout: true,
    container: "c",
    command: ["ls", "-l"],
  });
  expect(options("attach", "stdin=1")).toEqual({ stdin: true });
  expect(options("portforward", "ports=80,81")).toEqual({ ports: [80, 81] });
});
