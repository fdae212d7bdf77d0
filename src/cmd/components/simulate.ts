// `kubun simulate`: simulates nodes and pods in any cluster.
import { parseDocuments } from "../../api/config/documents.ts";
import { validateShape } from "../../api/config/shape.ts";
import { settingsOf } from "../../api/options/settings.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { repeated } from "../../components/model/parse-flags.ts";
import { clusterTransport } from "../../components/model/server-config.ts";
import { logger, setVerbosity } from "../../platform/log.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { Simulation, type Stage, simulationOptions } from "../../simulation/mod.ts";
import { strictnessOptions } from "../../simulation/settings.ts";
import { stageShape } from "../../simulation/stage/types.ts";
import { bool, command, type Flag, UsageError, verbosity } from "../model/flags.ts";
import { clientFlags } from "../model/shared-flags.ts";
import { runComponent } from "./run-component.ts";

const files: Flag<readonly string[]> = repeated(
  "FILE",
  "file of KWOK Stage objects that replace the default stages of their kind; may be repeated",
);

/** What else a file for KWOK's --config can have. */
const OTHER_KINDS = /^(Kwok\w+|Metric|(Cluster)?(Attach|Exec|Logs|PortForward|ResourceUsage))$/;

export function readStagesFile(file: string): Stage[] {
  const invalid = (why: string) => new UsageError(`--stages ${file}: ${why}`);
  let objects: { kind?: string; apiVersion?: string }[];
  try {
    objects = parseDocuments(readTextFile(file), { allowDuplicates: true }).map((object) =>
      validateShape(object, (object as Stage).kind === "Stage" ? stageShape : {}, "ignore"),
    );
  } catch (error) {
    throw invalid((error as Error).message);
  }
  const stages = objects.flatMap((object) => {
    if (
      object.apiVersion !== "kwok.x-k8s.io/v1alpha1" &&
      object.apiVersion !== "config.kwok.x-k8s.io/v1alpha1"
    )
      throw invalid(
        `${object.apiVersion ?? "an object"} ${object.kind ?? "without a kind"} is not a KWOK resource`,
      );
    if (object.kind === "Stage") return [object as Stage];
    if (!OTHER_KINDS.test(object.kind ?? ""))
      throw invalid(`KWOK has no kind ${JSON.stringify(object.kind ?? "")}: write kind: Stage`);
    logger("simulation").warn("Ignoring an object that is not a Stage", {
      file,
      kind: object.kind ?? "",
    });
    return [];
  });
  if (stages.length === 0) throw invalid("the file has no object with kind: Stage");
  return stages;
}

export default command({
  name: "simulate",
  summary:
    "Simulates nodes and their pods in any cluster, like KWOK: pods go through their lifecycle without containers",
  examples: [
    [
      "kubun simulate --kubeconfig admin.kubeconfig --simulated-nodes 100",
      "Add 100 simulated nodes to a cluster",
    ],
  ],
  flags: {
    ...clientFlags,
    stages: files,
    "all-nodes": bool(
      false,
      "simulate every node, not only created ones and those with the annotation kwok.x-k8s.io/node",
    ),
    "strict-nodes": strictnessOptions.strictNodes,
    "skip-simulated-webhooks": strictnessOptions.skipSimulatedWebhooks,
    v: verbosity,
  },
  settings: simulationOptions,
  async run(o, _, given) {
    setVerbosity(o.v);
    const stages = o.stages.flatMap(readStagesFile);
    const transport = await clusterTransport(o, "kubun-simulation");
    let simulation: Simulation;
    try {
      simulation = new Simulation({
        kubernetesVersion: DEFAULT_VERSION,
        transport,
        stages,
        allNodes: o["all-nodes"],
        // Without a flag, the annotations of the nodes are the user's.
        strict: given.has("strict-nodes") ? o["strict-nodes"] : undefined,
        skipSimulatedWebhooks: given.has("skip-simulated-webhooks")
          ? o["skip-simulated-webhooks"]
          : undefined,
        ...settingsOf(simulationOptions, o),
      });
    } catch (error) {
      throw new UsageError((error as Error).message);
    }
    return runComponent(simulation);
  },
});
