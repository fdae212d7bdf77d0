// Valid settings under which healthy components cannot serve a new Deployment.
import { type Problem, problem } from "../model/problems.ts";

const MANAGER = "kube-controller-manager";
const essentialControllers = ["deployment", "replicaset", "endpointslice", "serviceaccount"];

export function disabledControllerProblems(args: readonly string[] = []): Problem[] {
  const names = args
    .flatMap((argument) => /^-*controllers=(.+)/.exec(argument)?.[1]?.split(",") ?? [])
    .map((name) => name.replace(/-controller$/, ""));
  const isEnabled = (name: string): boolean =>
    names.length === 0 ||
    names.includes(name) ||
    (names.includes("*") && !names.includes(`-${name}`));
  return essentialControllers
    .filter((name) => !isEnabled(name))
    .map((name) =>
      problem(
        "ComponentRemoved",
        `${name}-controller`,
        `--controllers of ${MANAGER} leaves it out`,
      ),
    );
}
