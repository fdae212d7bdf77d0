import type { TestNode, TestRuntime } from "../node.ts";

/** The node and runtime under test. */
export interface KubeletFixture {
  node: TestNode;
  runtime: TestRuntime;
}

/** A command that runs until SIGTERM. */
export const FOREVER = "trap 'exit 0' TERM; while true; do sleep 0.05; done";
