// Behavior that a Kubernetes version changed without a feature gate. Code reads a row with
// `gates.has(name)`. The rows of 1.34 are what upstream's 1.33.4 and 1.34.3 do differently. Those
// of 1.35 are where 1.34.3 differs from the source of 1.35.
import { existsIn, type KubernetesVersion } from "../version.ts";

export const versionChanges = {
  "1.34": {
    VolumeAttributesClassV1: "VolumeAttributesClass is served as v1.",
    CRDFormatWarning: "A CRD with an unrecognized format gets a warning.",
    ErrorsOmitFieldName:
      "Errors are reworded, most so as not to repeat the name of their field or that it is required.",
    SingularLimits: "A limit of one is '1 item' or '1 byte'.",
    ContainerRestartPolicy:
      "A container's restartPolicy is dropped without ContainerRestartRules, not rejected.",
    HPAReferenceVersionValidated: "The apiVersion of an autoscaler's references is validated.",
    StatefulSetTemplatesValidated:
      "A StatefulSet's pod spec and volumeClaimTemplates are validated.",
    HeadlessServiceWarnings: "Fields that a headless Service ignores get a warning.",
    TerminatingCRDForbidden: "Creating an object of a terminating CRD gets 403, not 405.",
    UserNamespaceForbidsDevices: "A pod with hostUsers: false cannot have volumeDevices.",
    ResizeStatusesErrorPath:
      "The error for a PVC's allocatedResourceStatuses spells the field correctly.",
    NoAppArmorAnnotations: "A pod's AppArmor profiles are not copied to annotations.",
    CronJobConditionDefault:
      "The status in a CronJob's podFailurePolicy has its default, as in a Job.",
    OptionalListKeys: "An applied element of a keyed list may omit some of its keys.",
    CELSemver: "New CEL expressions can call semver and isSemver.",
    OversizedPodUnresolvable:
      "Preemption skips a node whose allocatable resources are less than the pod's requests.",
    ReadWriteOncePodReason:
      "The scheduler's reason for a ReadWriteOncePod claim in use is reworded.",
    NoWorkloadLeaderElection:
      "The FlowSchemas for leader election with Endpoints and ConfigMaps are deleted.",
    NotFoundBeforePrecondition:
      "An update of a missing object gets 404 even if it has a UID, not 409.",
    CSRDecisionErrorPath:
      "The error for a CSR that is both approved and denied is at the list of conditions.",
  },
  "1.35": {
    CapitalizedStatefulSetEvents: "The message of a StatefulSet's Event begins with a capital.",
    GateDependencies: "A feature gate cannot be on while one that it depends on is off.",
    PreferCloseDeprecated: "A trafficDistribution of PreferClose gets a warning.",
    RuntimeClassTolerationsPath:
      "The path of an error in a RuntimeClass's tolerations does not repeat that field.",
    DeclarativeDeviceValidation:
      "Declarative validation gives the errors for device requests and claims.",
    DeviceTaintEffectNone: "A device's taint can have the effect None.",
    CountersInOwnSlice: "A ResourceSlice has either devices or shared counters.",
    ClaimDoesNotBlockPod: "A generated ResourceClaim does not set blockOwnerDeletion for its pod.",
    CRDNameFormats: "The formats k8s-short-name and k8s-long-name of a CRD are checked.",
    CELErrorShowsValue: "The error of a CRD's rule shows a scalar's value, not its type.",
    LabelErrorsReworded:
      "The errors for label keys and values count bytes, and speak of a label key.",
    PodLevelResizeGateNamed:
      "The refusal to resize a pod with pod-level resources names its feature gate.",
    EmptyDriverNameOnlyRequired: "An empty driver name is only Required, not also Invalid.",
    DeviceRequestFieldsDropped:
      "A claim's tolerations and distinctAttribute are dropped while their gates are off, and allocationTimestamp is not.",
    CELLists:
      "New CEL expressions can call the list functions of cel-go, such as sort and distinct.",
    BindingDeletionCostValidated:
      "The deletion cost annotation of a Binding is validated, as in a pod.",
    PulledEventNamesAccess: "The event for an image that is present says that the pod may use it.",
    ContainerEventsWithoutName: "The Created and Started events do not name the container.",
    TokenControllerAlwaysRuns:
      "kube-controller-manager's --controllers cannot turn off the token controller.",
    ComparisonOperatorsListed:
      "The error for the toleration operators Lt and Gt lists them, although their gate is off.",
  },
  "1.36": {
    NonStandardIPInvalid: "The warning for a non-standard IP address or CIDR calls it invalid.",
    LoopbackCertificateCheck: "/healthz and /livez have the check loopback-serving-certificate.",
    ZPagesV1beta1: "/flagz and /statusz are also served as v1beta1.",
    ExternalIPsDeprecated:
      "A Service's externalIPs get a warning, and kube-proxy follows AllowServiceExternalIPs.",
    RuntimeHandlerRequired: "An empty handler of a RuntimeClass is Required, not Invalid.",
    StorageClassImmutableError:
      "Changing an immutable field of a StorageClass is Invalid, not Forbidden.",
    AttachmentNamesOnUpdate: "An update of a VolumeAttachment validates its names.",
    MigrationRunningWhileFinished: "A finished StorageVersionMigration may still be Running.",
    DeviceKeyErrorPath: "An invalid map key in a ResourceSlice is reported at the map.",
    FlowControlTypeRequired: "An empty union type in flow control is Required, not NotSupported.",
    JobStartTimeImmutableError:
      "Changing the startTime of an unsuspended Job is Invalid, not Required.",
    InitContainerResize: "Validation covers the resize and the resize policy of init containers.",
    ClaimStatusErrorPath: "The error for a pod's resourceClaimName names that field.",
    RestartRulesTooMany: "Too many restart rules or exit codes are TooMany, not TooLong.",
    MaxReplicasRequired: "A maxReplicas of 0 is Required, not Invalid.",
    StaticNamesReserved: "The name suffix of manifest-based admission configurations is reserved.",
    PodResizeValidator: "The PodResizeValidator admission plugin checks a resize against the node.",
    AuditGroupWildcard: "An audit policy's rule can name all API groups with a wildcard.",
    CRDNumericFormats: "The formats of a CRD's numbers are checked.",
    CRDExamplesPublished: "OpenAPI documents have the examples of a CRD's schema.",
    CRDStatusResetFields:
      "A write of a custom resource's status has the reset fields of built-in kinds.",
    HPAScaledToZeroCondition:
      "An autoscaler scales up from zero only if its ScaledToZero condition is true.",
    MigrationUpdatesCRD: "A storage version migration updates the status of its CRD.",
    MigrationConditionMessages: "The conditions of a StorageVersionMigration have messages.",
    InitializedStaysTrue: "A pod stays Initialized when its sidecars stop.",
    DeviceTimeoutRetried:
      "A pod whose device allocation timed out is retried without a cluster event.",
    BalanceChangeScored: "NodeResourcesBalancedAllocation scores the change in a node's balance.",
    ImageVolumesScored: "ImageLocality counts image volumes.",
    DeviceTaintRuleV1beta2: "DeviceTaintRule is served as v1beta2.",
    WebhookAdmissionV1Only: "The webhook admission configuration has no v1alpha1.",
    WaitingForDetachEvent:
      "The Event for a volume on another node says 'Waiting for detach', not 'Multi-Attach error'.",
  },
  "1.37": {
    ShortAudienceRefusal:
      "The refusal of a node's token audience does not mention the pod's volumes.",
    PodGroupV1beta1: "Workload and PodGroup are served as v1beta1.",
    DeviceTaintRuleV1: "DeviceTaintRule is served as v1.",
    UnscheduledPodEvents:
      "The scheduler's metrics name a pending pod's events UnscheduledPod and TargetPod, not UnschedulablePod.",
    StatefulSetErrorPerField: "Each changed immutable field of a StatefulSet gets its own error.",
    JobLabelsCheckedOnCreateOnly: "An update of a Job does not validate its generated labels.",
    ProviderIDChangedError: "Changing a Node's providerID is Invalid, not Forbidden.",
    ImageReferenceInTemplates: "An image volume needs a reference in pod templates too.",
    WebhookBoundTokens: "The refusal to bind a token to a webhook configuration names its gate.",
    EndPortErrorValue: "The error for a NetworkPolicy's endPort shows endPort, not port.",
    RoleRefImmutableError: "A changed roleRef is reported as immutable.",
    CSINodeStatus: "A CSINode has a status.",
    DeclarativeValidation:
      "Declarative validation gives the errors for conditions and other migrated fields.",
    FlowControlUnselectedMember:
      "A member of a flow control union with an unknown type is Forbidden.",
    OwnerReferenceErrorIndex: "The error for an owner reference has its index.",
    ResizeKeepsClaims: "A container with resource claims can be resized.",
    ShareProcessNamespaceErrorPath:
      "The error for shareProcessNamespace is not below securityContext.",
    LargeReportedUID: "A container's status can report a larger UID than its spec can ask for.",
    CELBoundedNames: "The cost estimate of a CRD's rule uses the maximum length of names.",
    TypedOptionalOldSelf:
      "With optionalOldSelf, the fields and elements of oldSelf have their schema's types.",
    CRDSetItemsWarning: "A set of objects or arrays in a CRD gets a warning.",
    PatchDecodingErrors: "The errors for a malformed patch are reworded.",
    PodClaimStatusesKept: "An update of a pod's status keeps the statuses of claims that it omits.",
    HTTPProtocolKept: "An update of a pod keeps the protocol of its HTTP actions.",
    ServiceProxyEndpointSlices:
      "The proxy subresource of a Service reads EndpointSlices, not Endpoints.",
    BindingNodeNameValidated: "The node name of a Binding is validated.",
    EvictionBudgetCause: "A Forbidden eviction has a DisruptionBudget cause.",
    ScaleMetadataIgnored: "The metadata of a Scale is not validated.",
    AccessReviewUnionError:
      "An access review without exactly one kind of attributes gets its error at spec.",
    EvictForExtendedResources:
      "Device taints evict pods that use the device as an extended resource.",
    HPAAmbiguousSelectorMessage: "The message about overlapping autoscalers names only two.",
    OnDeleteCurrentRevision:
      "A StatefulSet with the OnDelete strategy updates its currentRevision.",
    StorageVersionMigrationV1: "StorageVersionMigration is served as v1.",
    PodCertificatesV1: "PodCertificateRequest and ClusterTrustBundle are served as v1.",
    PodStatusDeclaredMemory: "A pod's status has its declared memory request.",
    SandboxConditionReason:
      "A false PodReadyToStartContainers condition has a reason and a message.",
    MoreSafeSysctls: "The sysctls tcp_notsent_lowat and tcp_slow_start_after_idle are safe.",
    CompactDeviceConfig: "An allocation result does not repeat a configuration for each request.",
    NoDeallocationMessage:
      "A scheduling failure does not mention claims when none can be deallocated.",
    ImageVolumesInThreshold: "ImageLocality's upper threshold counts image volumes.",
    ProbePortNotFound: "The error for a probe's unknown port name says that it was not found.",
    ServiceLeavesEndpoints: "The API server does not delete the Endpoints of a deleted Service.",
    ReasonNamesAuthorizer: "The reason of an authorizer without an opinion begins with its name.",
    PullSecretEventOnFailure: "A missing image pull Secret gets an event only if the pull fails.",
    DecimalEphemeralStorage: "A Node's ephemeral-storage capacity is a decimal quantity.",
  },
  "1.38": {
    CELIncludes: "CEL has the function includes.",
    CELBoundedURLs: "The cost estimate of a CRD's rule bounds the parts of a URL by its length.",
    PodNetworkGated: "A podNetwork of Default is dropped unless NetworkIsolatedPods is on.",
    PodCIDRsClearedError: "Clearing a Node's podCIDRs is Invalid, not Forbidden.",
    AddressTypeSingleError:
      "A changed addressType of an EndpointSlice is reported only as immutable.",
    EmptyDeviceSelectorWarning: "An empty selector of a DeviceTaintRule gets a warning.",
    PriorityValueImmutableError: "Changing a PriorityClass's value is Invalid, not Forbidden.",
    AttachRequiredErrorPath:
      "The error for a CSIDriver's attachRequired spells the field correctly.",
    CapacityClassRequired:
      "An empty storageClassName of a CSIStorageCapacity is Required, not Invalid.",
    DeviceNameSingleSlash: "The name of a device attribute or capacity has at most one slash.",
    DeviceAmountsValidated:
      "Requested and consumed device capacity, and counter values, are validated.",
    DeviceVersionDigits: "The numbers in a device's version attribute have at most 18 digits.",
    DeviceNodeSelectorOneTerm: "A device's node selector has exactly one term.",
    PodCertificateErrorPath: "The path of a PodCertificateRequest's condition has no stray dot.",
    ResizeAddsSizeLimit: "A resize can add or remove the sizeLimit of an emptyDir.",
    EphemeralNameNotInStatus:
      "A new ephemeral container cannot have a name that the pod's status lists.",
    SeccompOCIProfile: "The OCI form of a seccomp profile is validated.",
    StaticWebhookOrder: "The webhook admission configuration has staticOrder.",
    CRDTooShortErrors:
      "A custom resource's values below a minimum size are TooShort or TooFew, not Invalid.",
    StatusResourceVersion: "The Status of a deletion, eviction or binding has the resourceVersion.",
    DeviceTolerationAnyEffect: "A device toleration without an effect prevents eviction.",
    MaxUnavailableAbovePartition:
      "A StatefulSet's maxUnavailable ignores pods below the partition.",
    EmptySpreadSelector: "An empty selector of a topology spread constraint counts all pods.",
    CompletePodLimits: "A pod has no summed limit if one of its containers has none.",
    ResizeEventVolumes: "Resize events list memory-backed volumes.",
    PodStatusTotals: "A pod's status has its totals for resources that a cgroup does not record.",
  },
} as const satisfies Partial<Record<KubernetesVersion, Record<string, string>>>;

export type VersionChange = {
  [V in keyof typeof versionChanges]: keyof (typeof versionChanges)[V];
}[keyof typeof versionChanges];

/** The changes of `version` and of all earlier versions. */
export const changesIn = (version: KubernetesVersion): ReadonlySet<string> =>
  new Set(
    Object.entries(versionChanges).flatMap(([since, rows]) =>
      existsIn(version, { since }) ? Object.keys(rows) : [],
    ),
  );
