/** @jsxImportSource preact */
// Summaries of Services, Ingresses, EndpointSlices and NetworkPolicies.

import type { ComponentChildren } from "preact";
import type * as core from "../../../api/gen/core/v1.ts";
import type * as discovery from "../../../api/gen/discovery/v1.ts";
import type * as meta from "../../../api/gen/meta/v1.ts";
import type * as networking from "../../../api/gen/networking/v1.ts";
import { useAccess } from "../client/access.ts";
import { useList } from "../client/objects.ts";
import { podQuery, selectorText } from "../client/workloads.ts";
import { ENDPOINT_SLICES, SERVICE_NAME_LABEL } from "../model/endpoints.ts";
import { IngressHost } from "../ui/ingress-host.tsx";
import {
  Badge,
  chips,
  keyValueChips,
  ObjectLink,
  objectLink,
  onePerLine,
  problemText,
  TableCard,
} from "../ui/parts.tsx";
import { Diagnosis } from "./diagnosis.tsx";
import { Pods } from "./pod-list.tsx";
import { addressLink, portForwardCommand } from "./ports.tsx";
import type { Summary } from "./summary-parts.ts";

const balancerAddresses = ({ status }: core.Service | networking.Ingress): string[] =>
  status?.loadBalancer?.ingress?.flatMap(({ ip, hostname }) => ip ?? hostname ?? []) ?? [];

const externalAddresses = (object: core.Service): string[] => [
  ...balancerAddresses(object),
  ...(object.spec?.externalIPs ?? []),
];

const Endpoints = ({
  slices,
  empty,
}: {
  slices: readonly discovery.EndpointSlice[];
  empty: string | undefined;
}) => (
  <TableCard
    title="Endpoints"
    columns={["Address", "Status", "Target", "Node"]}
    empty={empty}
    rows={slices
      .flatMap(({ endpoints }) => endpoints ?? [])
      .map(({ addresses, conditions, targetRef, nodeName }) => [
        addresses.join(", "),
        <Badge
          of={
            conditions?.ready === false
              ? { label: conditions.terminating ? "Terminating" : "Not ready", tone: "busy" }
              : { label: "Ready", tone: "good" }
          }
        />,
        targetRef && <ObjectLink to={targetRef} withKind />,
        objectLink("Node", nodeName),
      ])}
  />
);

export const service: Summary<core.Service> = {
  Banner: Diagnosis,
  details(object) {
    const { metadata, spec = {} } = object;
    return [
      ["Type", spec.type],
      ["Cluster IP", spec.clusterIPs?.join(", ")],
      [
        "External IP",
        externalAddresses(object).join(", ") ||
          (spec.type === "LoadBalancer" && <span class="busy">Pending</span>),
      ],
      ["External name", spec.externalName],
      ["DNS name", <code>{`${metadata.name}.${metadata.namespace}.svc`}</code>],
      ["Selector", keyValueChips(spec.selector)],
      ["Session affinity", spec.sessionAffinity !== "None" && spec.sessionAffinity],
      ["External traffic policy", spec.externalTrafficPolicy],
    ];
  },
  Sections({ kind, object }) {
    const { metadata, spec = {} } = object;
    const slices = useList<discovery.EndpointSlice>(ENDPOINT_SLICES, metadata.namespace, {
      labelSelector: `${SERVICE_NAME_LABEL}=${metadata.name}`,
    });
    const hosts = [
      ...externalAddresses(object),
      ...(spec.clusterIPs ?? []).filter((ip) => ip !== "None"),
    ];
    const query = podQuery(kind, object);
    return (
      <>
        <TableCard
          title="Ports"
          columns={["Port", "Name", "Target port", "Node port", "Address", "Port forwarding"]}
          rows={(spec.ports ?? []).map((one) => {
            const port = { ...one, number: one.port };
            return [
              `${one.port}/${one.protocol}`,
              one.name,
              one.targetPort,
              one.nodePort,
              onePerLine(hosts.map((host) => addressLink(host, port))),
              query && portForwardCommand(metadata.namespace, `service/${metadata.name}`, port),
            ];
          })}
        />
        {spec.type !== "ExternalName" && (
          <Endpoints
            slices={slices.value ?? []}
            empty={
              problemText(slices.problem) ??
              (slices.value && "No endpoints: connections to this Service fail.")
            }
          />
        )}
        {query && <Pods namespace={metadata.namespace} query={query} />}
      </>
    );
  },
};

export const endpointSlice: Summary<discovery.EndpointSlice> = {
  details: ({ metadata, addressType, ports }) => [
    ["Service", objectLink("Service", metadata.labels?.[SERVICE_NAME_LABEL], metadata.namespace)],
    ["Address type", addressType],
    [
      "Ports",
      chips(
        ports?.map(({ name, port, protocol }) => `${name ? `${name} ` : ""}${port}/${protocol}`),
      ),
    ],
  ],
  Sections: ({ object }) => <Endpoints slices={[object]} empty="No endpoints." />,
};

function backend(
  of: networking.IngressBackend | undefined,
  namespace: string | undefined,
): ComponentChildren {
  if (of?.resource) return <ObjectLink to={of.resource} namespace={namespace} withKind />;
  return (
    of?.service && [
      objectLink("Service", of.service.name, namespace),
      `:${of.service.port?.number ?? of.service.port?.name}`,
    ]
  );
}

const hasTls = ({ spec }: networking.Ingress, host: string): boolean =>
  spec?.tls?.some(
    ({ hosts = [] }) => hosts.includes(host) || hosts.includes(host.replace(/^[^.]+/, "*")),
  ) === true;

export const ingress: Summary<networking.Ingress> = {
  Banner: Diagnosis,
  details(object) {
    const { metadata, spec = {} } = object;
    return [
      [
        "Address",
        balancerAddresses(object).join(", ") || (
          <span class="busy">None: no Ingress controller has published one</span>
        ),
      ],
      ["IngressClass", objectLink("IngressClass", spec.ingressClassName)],
      ["Default backend", backend(spec.defaultBackend, metadata.namespace)],
      [
        "TLS",
        onePerLine(
          spec.tls?.map(({ hosts = ["*"], secretName }) => [
            hosts.join(", "),
            " ",
            secretName && (
              <ObjectLink
                to={{ kind: "Secret", name: secretName }}
                namespace={metadata.namespace}
                withKind
              />
            ),
          ]),
        ),
      ],
    ];
  },
  Sections: ({ object, object: { metadata, spec } }) => (
    <TableCard
      title="Rules"
      columns={["Host", "Path", "Path type", "Backend"]}
      rows={(spec?.rules ?? []).flatMap(({ host = "*", http }) =>
        http
          ? http.paths.map((one) => [
              <IngressHost host={host} path={one.path} isTls={hasTls(object, host)} />,
              one.path,
              one.pathType,
              backend(one.backend, metadata.namespace),
            ])
          : [[<IngressHost host={host} isTls={hasTls(object, host)} />, "", "", "Default backend"]],
      )}
    />
  ),
};

const describeSelector = (what: string, selector: meta.LabelSelector | undefined): string => {
  const text = selectorText(selector);
  return text ? `${what} with ${text}` : `all ${what}`;
};

function peerText({
  ipBlock,
  podSelector,
  namespaceSelector,
}: networking.NetworkPolicyPeer): string {
  if (ipBlock)
    return `${ipBlock.cidr}${ipBlock.except?.length ? ` except ${ipBlock.except.join(", ")}` : ""}`;
  return `${describeSelector("pods", podSelector)} in ${namespaceSelector ? describeSelector("namespaces", namespaceSelector) : "this namespace"}`;
}

function PolicyRules({
  title,
  peers,
  rules,
}: {
  title: string;
  peers: "From" | "To";
  rules: readonly (networking.NetworkPolicyIngressRule & networking.NetworkPolicyEgressRule)[];
}) {
  const portText = ({ port = "all", endPort, protocol }: networking.NetworkPolicyPort) =>
    `${port}${endPort ? `-${endPort}` : ""}/${protocol}`;
  return (
    <TableCard
      title={title}
      columns={[peers, "Ports"]}
      empty="This policy allows none."
      rows={rules.map(({ from, to, ports }) => {
        const others = from ?? to ?? [];
        return [
          others.length > 0 ? onePerLine(others.map(peerText)) : "Anywhere",
          ports?.length ? chips(ports.map(portText)) : "All",
        ];
      })}
    />
  );
}

const ReachabilityLink = () =>
  useAccess().clusterWide.has("pods") ? (
    <a href="#/reachability">Check a connection</a>
  ) : (
    <span class="soft">Needs access to all namespaces</span>
  );

export const networkPolicy: Summary<networking.NetworkPolicy> = {
  details: ({ spec }) => [
    ["Applies to", describeSelector("pods", spec?.podSelector)],
    ["Policy types", spec?.policyTypes?.join(", ")],
    ["Test", <ReachabilityLink />],
  ],
  Sections: ({ object: { metadata, spec } }) => (
    <>
      {spec?.policyTypes?.includes("Ingress") && (
        <PolicyRules title="Allowed ingress" peers="From" rules={spec.ingress ?? []} />
      )}
      {spec?.policyTypes?.includes("Egress") && (
        <PolicyRules title="Allowed egress" peers="To" rules={spec.egress ?? []} />
      )}
      <Pods
        namespace={metadata.namespace}
        query={{ labelSelector: selectorText(spec?.podSelector) }}
      />
    </>
  ),
};
