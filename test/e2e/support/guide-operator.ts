// The project of docs/operators.md, and what its operator must do on any cluster.
import { expect } from "bun:test";
import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import {
  type Client,
  collection,
  type KubeObject,
  waitFor,
  waitForDeletion,
} from "../../../src/client/mod.ts";
import { saveGuideFiles } from "../../../src/testing/guide-files.ts";
import { root } from "./tools.ts";

const greetings = collection<KubeObject & { spec: object }>(
  "example.com",
  "v1",
  "greetings",
  "Greeting",
);
const patiently = { timeout: 100_000 };

/**
 * Returns the project's directory.
 * @param kubun the directory of the package that it imports
 */
export function saveGuideProject(parent: string, page = "docs/operators.md", kubun = root): string {
  const project = join(parent, "greeting-operator");
  mkdirSync(join(project, "node_modules"), { recursive: true });
  symlinkSync(kubun, join(project, "node_modules/kubun"));
  symlinkSync(join(root, "node_modules/zod"), join(project, "node_modules/zod"));
  saveGuideFiles(page, project);
  return project;
}

/** A Greeting waits for its Secret, is published, and is finalized. */
export async function greet(admin: Client): Promise<void> {
  await admin.apply(greetings, {
    metadata: { name: "hi" },
    spec: { text: "Hello", secretName: "key" },
  });
  await waitFor(admin, greetings, "hi", (greeting) => "status" in greeting, patiently);
  await admin.apply("v1/Secret", { metadata: { name: "key" }, stringData: { key: "1" } });
  await waitFor(admin, greetings, "hi", "Ready", patiently);
  expect((await admin.in("v1/ConfigMap").get("hi")).data).toEqual({
    text: "Hello",
    signature: expect.stringMatching(/^\w{64}$/),
  });
  await admin.in(greetings).delete("hi");
  await waitForDeletion(admin, greetings, "hi", patiently);
}
