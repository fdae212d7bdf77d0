// The schemas of GatewayClass, Gateway and ReferenceGrant.
import { GROUP } from "../model/api.ts";
import {
  anyString,
  int32,
  keyedList,
  list,
  map,
  nonEmpty,
  object,
  oneOf,
  type Schema,
  string,
  stringAllowingEmpty,
  withDefault,
  withValidations,
} from "./schema.ts";
import {
  conditions,
  controllerName,
  DOMAIN,
  DOMAIN_PATH,
  domain,
  group,
  HOSTNAME,
  hostname,
  kind,
  localRef,
  name,
  namespace,
  namespaceField,
  pendingConditions,
  port,
  refTo,
} from "./shared.ts";

const namespacedRef = object({ ...localRef, ...namespaceField });

export const gatewayClass = {
  "spec!": [
    object({
      "controllerName!": [
        withValidations(controllerName, ["self == oldSelf", "field is immutable"]),
        "The controller that serves Gateways of this class.",
      ],
      description: [stringAllowingEmpty(64), "A description for people."],
      parametersRef: [namespacedRef, "An object with settings for the controller."],
    }),
    "The desired state.",
  ],
  status: [
    withDefault(
      object({
        conditions: [
          withDefault(conditions, pendingConditions("Accepted")),
          "Whether the controller accepts the class.",
        ],
        supportedFeatures: [
          keyedList("name", object({ "name!": [anyString, "Name of the feature."] }), 64),
          "The features that the controller implements.",
        ],
      }),
      { conditions: pendingConditions("Accepted") },
    ),
    "The observed state.",
  ],
} as const;

const selector: Schema = {
  ...object({
    matchLabels: [map(anyString), "Labels that must have these values."],
    matchExpressions: [
      list(
        object({
          "key!": [anyString, "The label."],
          "operator!": [anyString, "In, NotIn, Exists or DoesNotExist."],
          values: [list(anyString), "The values for In and NotIn."],
        }),
      ),
      "Requirements that must all be met.",
    ],
  }),
  "x-kubernetes-map-type": "atomic",
};

const namespaces = (fallback: string, ...choices: string[]) =>
  withDefault(
    object({
      from: [
        withDefault(oneOf("All", "Selector", "Same", ...choices), fallback),
        "Which namespaces: Same is the Gateway's own.",
      ],
      selector: [selector, "Selects namespaces by label if from is Selector."],
    }),
    { from: fallback },
  );

const routeKinds = list(
  object({
    group: [withDefault(group, GROUP), "API group of the route."],
    "kind!": [kind, "Kind of the route."],
  }),
  8,
);
const secretRef = object(refTo("", "Secret"));
const annotationValue = { ...stringAllowingEmpty(4096), minLength: 0 };

const listener = object({
  "name!": [domain, "Unique within the Gateway; routes select the listener by it."],
  hostname: [
    hostname,
    "The host to serve, or *.DOMAIN for all below a domain; by default every host.",
  ],
  "port!": [port, "The port to listen on."],
  "protocol!": [
    string(255, `^[a-zA-Z0-9]([-a-zA-Z0-9]*[a-zA-Z0-9])?$|${DOMAIN}\\/[A-Za-z0-9]+$`),
    "HTTP, HTTPS, TLS, TCP, UDP, or one with a domain prefix.",
  ],
  tls: [
    withValidations(
      object({
        mode: [
          withDefault(oneOf("Terminate", "Passthrough"), "Terminate"),
          "Whether the Gateway decrypts connections.",
        ],
        certificateRefs: [
          list(secretRef, 64),
          "TLS Secrets. One in another namespace needs a ReferenceGrant.",
        ],
        options: [map(annotationValue, 16), "TLS settings that are specific to the controller."],
      }),
      [
        "self.mode != 'Terminate' || has(self.certificateRefs) && size(self.certificateRefs) > 0 || has(self.options) && size(self.options) > 0",
        "mode Terminate needs certificateRefs or options",
      ],
    ),
    "For the protocols HTTPS and TLS.",
  ],
  allowedRoutes: [
    withDefault(
      object({
        namespaces: [namespaces("Same"), "Where routes may be."],
        kinds: [routeKinds, "By default all that suit the protocol."],
      }),
      { namespaces: { from: "Same" } },
    ),
    "The routes that may attach.",
  ],
});

const listeners = withValidations(
  nonEmpty(keyedList("name", listener, 64)),
  [
    "!self.exists(l, has(l.tls) && l.protocol in ['HTTP', 'TCP', 'UDP'])",
    "tls must not be set for the protocols HTTP, TCP and UDP",
  ],
  [
    "!self.exists(l, l.protocol == 'HTTPS' && has(l.tls) && l.tls.mode != 'Terminate')",
    "tls.mode must be Terminate for the protocol HTTPS",
  ],
  [
    "!self.exists(l, l.protocol == 'TLS' && !has(l.tls))",
    "tls.mode must be set for the protocol TLS",
  ],
  [
    "!self.exists(l, has(l.hostname) && l.protocol in ['TCP', 'UDP'])",
    "hostname must not be set for the protocols TCP and UDP",
  ],
  [
    "self.all(a, self.exists_one(b, a.port == b.port && a.protocol == b.protocol && has(a.hostname) == has(b.hostname) && (!has(a.hostname) || a.hostname == b.hostname)))",
    "listeners must differ in port, protocol or hostname",
  ],
);

const address = (value: Parameters<typeof object>[0]): Schema =>
  withValidations(
    {
      ...object({
        type: [
          withDefault(string(253, `^Hostname|IPAddress|NamedAddress|${DOMAIN_PATH}$`), "IPAddress"),
          "IPAddress, Hostname, or a type with a domain prefix.",
        ],
        ...value,
      }),
      oneOf: [
        {
          properties: {
            type: { enum: ["IPAddress"] },
            value: { anyOf: [{ format: "ipv4" }, { format: "ipv6" }] },
          },
        },
        { properties: { type: { not: { enum: ["IPAddress"] } } } },
      ],
    },
    [
      `self.type != 'Hostname' || !has(self.value) || self.value.matches(r'${HOSTNAME}')`,
      "value must be a lower-case DNS name",
    ],
  );

const metadataMap = (values: Schema, max: number) =>
  withValidations(
    map(values, max),
    [
      `self.all(key, key.matches(r'^(${DOMAIN}/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]$'))`,
      "keys must be names of at most 63 characters, with an optional DNS prefix",
    ],
    [
      "self.all(key, size(key.split('/')[0]) < 253)",
      "the prefix of a key must be shorter than 253 characters",
    ],
  );

const frontendTls = object({
  validation: [
    object({
      "caCertificateRefs!": [
        nonEmpty(list(namespacedRef, 16)),
        "Objects with the CAs that sign clients' certificates.",
      ],
      mode: [
        withDefault(oneOf("AllowValidOnly", "AllowInsecureFallback"), "AllowValidOnly"),
        "Whether clients without a valid certificate are admitted.",
      ],
    }),
    "Validation of client certificates.",
  ],
});

const gatewayTls = object({
  backend: [
    object({ clientCertificateRef: [secretRef, "The certificate to show to backends."] }),
    "For connections to backends.",
  ],
  frontend: [
    object({
      "default!": [frontendTls, "For every HTTPS listener."],
      perPort: [
        keyedList(
          "port",
          object({
            "port!": [port, "The listeners' port."],
            "tls!": [frontendTls, "Replaces the default."],
          }),
          64,
        ),
        "For the listeners on one port.",
      ],
    }),
    "For connections from clients.",
  ],
});

const gatewayStatus = object({
  addresses: [
    list(address({ "value!": [string(253), "The address."] }), 16),
    "Where clients reach the Gateway.",
  ],
  attachedListenerSets: [int32(), "The number of attached ListenerSets."],
  conditions: [
    withDefault(conditions, pendingConditions("Accepted", "Programmed")),
    "Whether the Gateway is valid and served.",
  ],
  listeners: [
    keyedList(
      "name",
      object({
        "name!": [domain, "The listener's name."],
        "attachedRoutes!": [int32(), "The number of attached routes."],
        "conditions!": [conditions, "Whether the listener is valid and served."],
        supportedKinds: [routeKinds, "The kinds of routes that can attach."],
      }),
      64,
    ),
    "The state of each listener.",
  ],
});

export const gateway = {
  "spec!": [
    object({
      "gatewayClassName!": [name, "The GatewayClass, which selects the controller."],
      "listeners!": [listeners, "The ports and hosts to serve."],
      addresses: [
        withValidations(
          list(
            address({
              value: [stringAllowingEmpty(253), "The address; by default one is assigned."],
            }),
            16,
          ),
          [
            "self.all(a, !has(a.value) || !(a.type in ['IPAddress', 'Hostname']) || self.exists_one(b, b.type == a.type && has(b.value) && b.value == a.value))",
            "addresses must be unique",
          ],
        ),
        "The addresses to ask for.",
      ],
      allowedListeners: [
        object({ namespaces: [namespaces("None", "None"), "Where ListenerSets may be."] }),
        "The ListenerSets that may attach.",
      ],
      infrastructure: [
        object({
          labels: [
            metadataMap(
              {
                ...stringAllowingEmpty(63, "^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$"),
                minLength: 0,
              },
              8,
            ),
            "Labels for them.",
          ],
          annotations: [metadataMap(annotationValue, 16), "Annotations for them."],
          parametersRef: [object(localRef), "An object with settings for the controller."],
        }),
        "About the objects that the controller creates for the Gateway.",
      ],
      tls: [gatewayTls, "TLS settings of the whole Gateway."],
    }),
    "The desired state.",
  ],
  status: [
    withDefault(gatewayStatus, { conditions: pendingConditions("Accepted", "Programmed") }),
    "The observed state.",
  ],
} as const;

const { "name!": _, ...groupAndKind } = localRef;

export const referenceGrant = {
  "spec!": [
    object({
      "from!": [
        nonEmpty(
          list(
            object({ ...groupAndKind, "namespace!": [namespace, "Namespace of the object."] }),
            16,
          ),
        ),
        "The objects that may refer.",
      ],
      "to!": [
        nonEmpty(
          list(
            object({ ...groupAndKind, name: [name, "Name of the object; by default any."] }),
            16,
          ),
        ),
        "The objects in this namespace that they may refer to.",
      ],
    }),
    "What is allowed.",
  ],
} as const;
