/** @jsxImportSource preact */
// The steps of Kubernetes' introductory tutorial, each with the kubectl command that does the same.
import type * as apps from "../../api/gen/apps/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { simulationAnnotationKey } from "../../api/rules/simulated.ts";
import { getJson } from "../../console/page/client/api.ts";
import { create, patch } from "../../console/page/client/write.ts";
import { revisionsOf } from "../../console/page/model/rollout.ts";
import { OperationButton } from "./controls.tsx";
import { useWatchedList } from "./watched-list.ts";

const NAME = "demo";
const IMAGE = "demo:v1";
const MISSING_TAG = ":v10";
const MISSING_IMAGE = IMAGE.replace(":v1", MISSING_TAG);
const REPLICAS = 4;
const APPS = "/apis/apps/v1/namespaces/default";
const DEPLOYMENT = `${APPS}/deployments/${NAME}`;
const SERVICES = "/api/v1/namespaces/default/services";
const labels = { app: NAME };

interface State {
  deployment: apps.Deployment | undefined;
  service: core.Service | undefined;
}

interface Step {
  title: string;
  command: string;
  run(): Promise<unknown>;
  isDone(state: State): boolean;
}

const newDeployment: apps.Deployment = {
  metadata: { name: NAME, labels },
  spec: {
    selector: { matchLabels: labels },
    template: {
      // There is no registry, so the annotation says which tag it would lack.
      metadata: {
        labels,
        annotations: { [simulationAnnotationKey("simulate")]: `pull-error=${MISSING_TAG}` },
      },
      spec: { containers: [{ name: NAME, image: IMAGE }] },
    },
  },
};

const newService: core.Service = {
  metadata: { name: NAME, labels },
  spec: { selector: labels, ports: [{ port: 8080 }] },
};

async function rollBack(): Promise<void> {
  const deployment = await getJson<apps.Deployment>(DEPLOYMENT);
  const { items } = await getJson<{ items: apps.ReplicaSet[] }>(`${APPS}/replicasets`);
  const [, previous] = revisionsOf(deployment, items);
  if (!previous) throw new Error(`The Deployment ${NAME} has no earlier revision.`);
  await patch(DEPLOYMENT, previous.undoPatch);
}

const wasUpdated = ({ deployment }: State): boolean =>
  Number(deployment?.metadata.annotations?.["deployment.kubernetes.io/revision"]) > 1;

const steps: readonly Step[] = [
  {
    title: "Deploy an app",
    command: `kubectl create deployment ${NAME} --image=${IMAGE}`,
    run: () => create(`${APPS}/deployments`, newDeployment),
    isDone: ({ deployment }) => deployment !== undefined,
  },
  {
    title: "Expose it",
    command: `kubectl expose deployment ${NAME} --port=8080`,
    run: () => create(SERVICES, newService),
    isDone: ({ service }) => service !== undefined,
  },
  {
    title: "Scale it",
    command: `kubectl scale deployment ${NAME} --replicas=${REPLICAS}`,
    run: () =>
      patch(`${DEPLOYMENT}/scale`, { type: "merge", body: { spec: { replicas: REPLICAS } } }),
    isDone: ({ deployment }) => (deployment?.spec.replicas ?? 0) > 1,
  },
  {
    title: "Set a bad image",
    command: `kubectl set image deployment/${NAME} ${NAME}=${MISSING_IMAGE}`,
    run: () =>
      patch(DEPLOYMENT, {
        type: "json",
        body: [
          { op: "replace", path: "/spec/template/spec/containers/0/image", value: MISSING_IMAGE },
        ],
      }),
    isDone: wasUpdated,
  },
  {
    title: "Roll it back",
    command: `kubectl rollout undo deployment/${NAME}`,
    run: rollBack,
    isDone: (state) =>
      wasUpdated(state) && state.deployment?.spec.template.spec?.containers[0]?.image === IMAGE,
  },
];

export function Basics() {
  const state: State = {
    deployment: useWatchedList<apps.Deployment>(`${APPS}/deployments`).find(
      ({ metadata }) => metadata.name === NAME,
    ),
    service: useWatchedList<core.Service>(SERVICES).find(({ metadata }) => metadata.name === NAME),
  };
  const suggested = steps.find(({ isDone }) => !isDone(state));
  return (
    <ol class="tour basics card" aria-label="Kubernetes basics">
      {steps.map((step) => (
        <li key={step.title}>
          <OperationButton isPrimary={step === suggested} operation={step.run}>
            {step.title}
          </OperationButton>
          <small>
            <code>{step.command.split(" ").map((word) => [<span>{word}</span>, " "])}</code>
          </small>
        </li>
      ))}
    </ol>
  );
}
