/** One invalid case per kind: fields that replace the example's, and the message after `is invalid: `. */
import { podTemplate } from './examples.ts';

const app = { matchLabels: { app: 'web' } };
const template = podTemplate();

const subdomain =
  "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')";

export const invalidExamples: [kind: string, fields: Record<string, unknown>, message: string][] = [
  ['ClusterSettings', { spec: { alert: {} } }, 'spec.alert: Invalid value: is not a known key; did you mean alerts?'],
  [
    'ClusterSettings',
    { spec: { scheduler: { rebalancing: { enabled: 'yes' } }, history: { keep: '1w' } } },
    '[spec.history.keep: Invalid value: must be a duration of at least one minute, such as 30m, 6h or 1d; got "1w", spec.scheduler.rebalancing.enabled: Invalid value: must be true or false; got the string "yes"]',
  ],
  [
    'ClusterSettings',
    { spec: { loadBalancer: { addresses: ['192.168.1.240-'] }, openId: { issuerUrl: 'https://login.example.com' } } },
    '[spec.openId.clientId: Invalid value: is required when openId.issuerUrl is set, spec.loadBalancer.addresses[0]: Invalid value: must be an IP address range such as 192.168.1.240-192.168.1.250; got "192.168.1.240-"]',
  ],
  [
    'ClusterSettings',
    { spec: { backup: { s3: { accessKeyId: 'a' } } } },
    'spec.backup.s3.secretAccessKey: Invalid value: is required when accessKeyId is set',
  ],
  [
    'StatefulSet',
    { spec: { selector: {}, template } },
    'spec.selector: Invalid value: {}: empty selector is invalid for statefulset',
  ],
  [
    'StatefulSet',
    { spec: { selector: app, template, podManagementPolicy: 'Sideways' } },
    "spec.podManagementPolicy: Invalid value: \"Sideways\": must be 'OrderedReady' or 'Parallel'",
  ],
  [
    'StatefulSet',
    { spec: { selector: { matchExpressions: [{ key: 'app', operator: 'Like' }] }, template } },
    '[spec.selector.matchExpressions[0].operator: Invalid value: "Like": not a valid selector operator, spec.selector: Invalid value: {"matchExpressions":[{"key":"app","operator":"Like"}]}]',
  ],
  [
    'ReplicaSet',
    { spec: { selector: { matchExpressions: [{ key: 'app', operator: 'Like' }] }, template } },
    '[spec.selector.matchExpressions[0].operator: Invalid value: "Like": not a valid selector operator, spec.selector: Invalid value: {"matchExpressions":[{"key":"app","operator":"Like"}]}: invalid label selector]',
  ],
  [
    'DaemonSet',
    { spec: { selector: { matchExpressions: [{ key: 'app', operator: 'Like' }] }, template } },
    'spec.selector.matchExpressions[0].operator: Invalid value: "Like": not a valid selector operator',
  ],
  [
    'DaemonSet',
    { spec: { selector: app, template, updateStrategy: { rollingUpdate: { maxUnavailable: 1, maxSurge: 1 } } } },
    'spec.updateStrategy.rollingUpdate.maxSurge: Invalid value: 1: may not be set when maxUnavailable is non-zero',
  ],
  [
    'APIService',
    { spec: { group: 'g.example.com', version: 'v1', groupPriorityMinimum: 100, versionPriority: 1001 } },
    'spec.versionPriority: Invalid value: 1001: must be positive and less than 1000',
  ],
  [
    'StatefulSet',
    { spec: { selector: app, template, volumeClaimTemplates: [{ spec: { accessModes: ['Often'] } }] } },
    '[spec.volumeClaimTemplates[0].spec.accessModes: Unsupported value: "Often": supported values: "ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod", spec.volumeClaimTemplates[0].spec.resources[storage]: Required value, spec.template.spec.volumes[0].persistentVolumeClaim.claimName: Required value, spec.template.spec.volumes[0].name: Required value]',
  ],
  ['ControllerRevision', { revision: -1 }, 'revision: Invalid value: -1: must be greater than or equal to 0'],
  [
    'ReplicationController',
    { spec: { selector: { app: 'other' }, template } },
    'spec.template.metadata.labels: Invalid value: {"app":"web"}: `selector` does not match template `labels`',
  ],
  ['PodTemplate', { template: { spec: { containers: [] } } }, 'template.spec.containers: Required value'],
  ['Job', { spec: { template } }, 'spec.template.spec.restartPolicy: Required value: valid values: "OnFailure", "Never"'],
  [
    'Job',
    { spec: { template: podTemplate('Never'), completionMode: 'Indexed', parallelism: 2 } },
    'spec.completions: Required value: when completion mode is Indexed',
  ],
  [
    'CronJob',
    { spec: { schedule: '* * * *', jobTemplate: { spec: { template: podTemplate('Never') } } } },
    'spec.schedule: Invalid value: "* * * *": expected exactly 5 fields, found 4: [* * * *]',
  ],
  [
    'CronJob',
    { spec: { schedule: '61 * * * *', timeZone: 'Nowhere/Land', jobTemplate: { spec: { template: podTemplate('Never') } } } },
    '[spec.schedule: Invalid value: "61 * * * *": end of range (61) above maximum (59): 61, spec.timeZone: Invalid value: "Nowhere/Land": unknown time zone Nowhere/Land]',
  ],
  [
    'PersistentVolume',
    { spec: { capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'], local: { path: '/x' } } },
    'spec.nodeAffinity: Required value: Local volume requires node affinity',
  ],
  [
    'PersistentVolume',
    { spec: { capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'], volumeMode: 'FileSystem' } },
    '[spec: Required value: must specify a volume type, spec.volumeMode: Unsupported value: "FileSystem": supported values: "Block", "Filesystem"]',
  ],
  [
    'PersistentVolume',
    {
      spec: {
        capacity: { storage: '1Gi' },
        accessModes: ['ReadWriteOnce'],
        rbd: {},
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: 'zone', operator: 'Like' }] }] } },
      },
    },
    '[spec.nodeAffinity.required.nodeSelectorTerms[0].matchExpressions[0].operator: Invalid value: "Like": not a valid selector operator, spec.rbd.monitors: Required value, spec.rbd.image: Required value]',
  ],
  [
    'PersistentVolume',
    {
      spec: {
        capacity: { storage: '1Gi' },
        accessModes: ['ReadWriteOnce'],
        csi: { driver: 'A_', volumeHandle: 'a', nodePublishSecretRef: {} },
      },
    },
    `[spec.csi.driver: Invalid value: "A_": ${subdomain}, spec.csi.nodePublishSecretRef.name: Required value, spec.csi.nodePublishSecretRef.namespace: Required value]`,
  ],
  [
    'PersistentVolumeClaim',
    { spec: { accessModes: ['Sometimes'] } },
    '[spec.accessModes: Unsupported value: "Sometimes": supported values: "ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod", spec.resources[storage]: Required value]',
  ],
  [
    'LimitRange',
    { spec: { limits: [{ type: 'Pod', min: { cpu: '2' }, max: { cpu: '1' } }] } },
    'spec.limits[0].min[cpu]: Invalid value: "2": min value 2 is greater than max value 1',
  ],
  [
    'ResourceQuota',
    { spec: { hard: { cpus: '1' } } },
    '[spec.hard[cpus]: Invalid value: "cpus": must be a standard resource type or fully qualified, spec.hard[cpus]: Invalid value: "cpus": must be a standard resource for quota]',
  ],
  [
    'HorizontalPodAutoscaler',
    { spec: { maxReplicas: 1, minReplicas: 2, scaleTargetRef: { kind: 'Deployment' } } },
    '[spec.maxReplicas: Invalid value: 1: must be greater than or equal to `minReplicas`, spec.scaleTargetRef.name: Required value]',
  ],
  [
    'HorizontalPodAutoscaler',
    { spec: { maxReplicas: 1, scaleTargetRef: { kind: 'Deployment', name: 'web', apiVersion: 'v1' } } },
    'spec.scaleTargetRef.apiVersion: Invalid value: "v1": apiVersion must specify API group',
  ],
  [
    'PodDisruptionBudget',
    { spec: { minAvailable: 1, maxUnavailable: '1' } },
    '[spec: Invalid value: {"minAvailable":1,"maxUnavailable":"1"}: minAvailable and maxUnavailable cannot be both set, spec.maxUnavailable: Invalid value: "1": a valid percent string must be a numeric string followed by an ending \'%\' (e.g. \'1%\',  or \'93%\', regex used for validation is \'[0-9]+%\')]',
  ],
  ['PriorityClass', { value: 2_000_000_000 }, 'value: Forbidden: maximum allowed value of a user defined priority is 1000000000'],
  [
    'StorageClass',
    { provisioner: '', reclaimPolicy: 'Recycle' },
    '[provisioner: Required value, reclaimPolicy: Unsupported value: "Recycle": supported values: "Delete", "Retain"]',
  ],
  [
    'StorageClass',
    { allowedTopologies: [{ matchLabelExpressions: [{ key: 'zone', values: ['a', 'a'] }, { key: 'zone' }] }] },
    '[allowedTopologies[0].matchLabelExpressions[0].values[1]: Duplicate value: "a", allowedTopologies[0].matchLabelExpressions[1].values: Required value, allowedTopologies[0].matchLabelExpressions[1].key: Duplicate value: "zone"]',
  ],
  [
    'VolumeAttributesClass',
    { driverName: '', parameters: {} },
    '[driverName: Required value, parameters: Required value: must contain at least one key/value pair]',
  ],
  [
    'PersistentVolume',
    {
      spec: {
        ...{ accessModes: ['ReadWriteOnce'], capacity: { storage: '1Gi' }, hostPath: { path: '/a' } },
        volumeAttributesClassName: '',
      },
    },
    '[spec.volumeAttributesClassName: Required value: an empty string is disallowed, spec.csi: Required value: has to be specified when using volumeAttributesClassName]',
  ],
  [
    'CSIDriver',
    { spec: { fsGroupPolicy: 'Never' } },
    'spec.fsGroupPolicy: Unsupported value: "Never": supported values: "File", "None", "ReadWriteOnceWithFSType"',
  ],
  [
    'CSIDriver',
    { spec: { serviceAccountTokenInSecrets: true } },
    'spec.serviceAccountTokenInSecrets: Invalid value: true: must not be set without tokenRequests',
  ],
  ['CSINode', { spec: { drivers: [{ name: 'a' }] } }, 'spec.drivers[0].nodeID: Required value'],
  ['CSIStorageCapacity', { storageClassName: '' }, `storageClassName: Invalid value: "": ${subdomain}`],
  [
    'VolumeAttachment',
    { spec: { attacher: 'a', source: {} } },
    `[spec.source: Required value: must specify exactly one of inlineVolumeSpec and persistentVolumeName, spec.nodeName: Invalid value: "": ${subdomain}]`,
  ],
  [
    'Ingress',
    { spec: { rules: [{ host: '1.2.3.4', http: { paths: [{ path: 'x', pathType: 'Prefix', backend: {} }] } }] } },
    '[spec.rules[0].host: Invalid value: "1.2.3.4": must be a DNS name, not an IP address, spec.rules[0].http.paths[0].path: Invalid value: "x": must be an absolute path, spec.rules[0].http.paths[0].backend: Invalid value: "": resource or service backend is required]',
  ],
  ['Ingress', { spec: {} }, 'spec: Invalid value: null: either `defaultBackend` or `rules` must be specified'],
  [
    'IngressClass',
    { spec: { controller: 'plain' } },
    'spec.controller: Invalid value: "plain": must be a domain-prefixed path (such as "acme.io/foo")',
  ],
  [
    'NetworkPolicy',
    { spec: { podSelector: {}, egress: [{ to: [{ ipBlock: { cidr: '10.0.0.0/33' } }, {}] }] } },
    '[spec.egress[0].to[0].ipBlock.cidr: Invalid value: "10.0.0.0/33": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64), spec.egress[0].to[1]: Required value: must specify a peer]',
  ],
  ['ServiceCIDR', { spec: { cidrs: [] } }, 'spec.cidrs: Required value: at least one CIDR required'],
  ['IPAddress', { spec: {} }, 'spec.parentRef: Required value'],
  [
    'RuntimeClass',
    { handler: 'Not.This' },
    "handler: Invalid value: \"Not.This\": a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')",
  ],
  [
    'CertificateSigningRequest',
    { spec: { request: 'eA==', signerName: 'nobody', usages: ['tea'] } },
    '[spec.request: Invalid value: "eA==": PEM block type must be CERTIFICATE REQUEST, spec.usages[0]: Unsupported value: "tea": supported values: "any", "cert sign", "client auth", "code signing", "content commitment", "crl sign", "data encipherment", "decipher only", "digital signature", "email protection", "encipher only", "ipsec end system", "ipsec tunnel", "ipsec user", "key agreement", "key encipherment", "microsoft sgc", "netscape sgc", "ocsp signing", "s/mime", "server auth", "signing", "timestamping", spec.signerName: Invalid value: "nobody": must be a fully qualified domain and path of the form \'example.com/signer-name\']',
  ],
  [
    'FlowSchema',
    { spec: { matchingPrecedence: 20_000, priorityLevelConfiguration: {} } },
    '[spec.matchingPrecedence: Invalid value: 20000: must not be greater than 10000, spec.priorityLevelConfiguration.name: Required value: must reference a priority level]',
  ],
  [
    'FlowSchema',
    {
      spec: {
        matchingPrecedence: 1,
        priorityLevelConfiguration: { name: 'a' },
        rules: [
          {
            subjects: [{ kind: 'User', user: { name: 'a' }, group: { name: 'b' } }, { kind: 'ServiceAccount' }],
            resourceRules: [{ verbs: ['*', 'get'], apiGroups: ['*', ''], resources: ['*'], namespaces: ['A'] }],
            nonResourceRules: [{ verbs: ['get'], nonResourceURLs: ['/a*'] }],
          },
        ],
      },
    },
    "[spec.matchingPrecedence: Invalid value: 1: only the schema named 'exempt' may have matchingPrecedence 1, " +
      "spec.rules[0].subjects[0].group: Forbidden: group is forbidden when subject kind is not 'Group', " +
      "spec.rules[0].subjects[1].serviceAccount: Required value: serviceAccount is required when subject kind is 'ServiceAccount', " +
      'spec.rules[0].resourceRules[0].verbs: Invalid value: ["*","get"]: if \'*\' is present, must not specify other verbs, ' +
      'spec.rules[0].resourceRules[0].apiGroups: Invalid value: ["*",""]: if \'*\' is present, must not specify other api groups, ' +
      'spec.rules[0].resourceRules[0].namespaces[0]: Invalid value: "A": each member of this list must be \'*\' or a DNS-1123 label; ' +
      "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric " +
      "character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?'), " +
      'spec.rules[0].nonResourceRules[0].nonResourceURLs[0]: Invalid value: "/a*": wildcard can only do suffix matching]',
  ],
  [
    'PriorityLevelConfiguration',
    {
      spec: {
        type: 'Limited',
        limited: { lendablePercent: 101, limitResponse: { type: 'Queue', queuing: { queues: 1024, handSize: 7 } } },
      },
    },
    '[spec.limited.limitResponse.queuing.handSize: Invalid value: 7: required entropy bits of deckSize 1024 and handSize 7 should not be greater than 60, spec.limited.lendablePercent: Invalid value: 101: must be between 0 and 100, inclusive]',
  ],
  [
    'PriorityLevelConfiguration',
    { spec: { type: 'Exempt' } },
    "spec.type: Invalid value: \"Exempt\": must be 'Exempt' if and only if `name` is 'exempt'",
  ],
  [
    'PriorityLevelConfiguration',
    { spec: { type: 'Limited' } },
    'spec.limited: Required value: must not be empty when type is Limited',
  ],
  [
    'MutatingWebhookConfiguration',
    { webhooks: [{ name: 'a.b.c' }] },
    '[webhooks[0].sideEffects: Required value: must specify one of None, NoneOnDryRun, webhooks[0].clientConfig: Required value: exactly one of url or service is required, webhooks[0].admissionReviewVersions: Required value: must specify one of v1, v1beta1]',
  ],
  [
    'ValidatingWebhookConfiguration',
    { webhooks: [{ name: 'short', sideEffects: 'None', admissionReviewVersions: ['v1'], clientConfig: { url: 'http://x' } }] },
    '[webhooks[0].name: Invalid value: "short": should be a domain with at least three segments separated by dots, webhooks[0].clientConfig.url: Invalid value: "http": \'https\' is the only allowed URL scheme; desired format: https://host[/path]]',
  ],
  [
    'ValidatingWebhookConfiguration',
    {
      webhooks: [
        {
          name: 'a.b.c',
          sideEffects: 'None',
          admissionReviewVersions: ['v1', 'v1'],
          clientConfig: { url: 'https://a:b@host/?x=1' },
          rules: [{ apiGroups: [''], apiVersions: [''], operations: ['READ'], resources: ['*', 'pods'] }],
        },
      ],
    },
    '[webhooks[0].rules[0].operations[0]: Unsupported value: "READ": supported values: "*", "CONNECT", "CREATE", "DELETE", "UPDATE", webhooks[0].rules[0].apiVersions[0]: Required value, webhooks[0].rules[0].resources: Invalid value: ["*","pods"]: if \'*\' is present, must not specify other resources without subresources, webhooks[0].clientConfig.url: Invalid value: "a:b": user information is not permitted in the URL, webhooks[0].clientConfig.url: Invalid value: "x=1": query parameters are not permitted in the URL, webhooks[0].admissionReviewVersions[1]: Invalid value: "v1": duplicate version]',
  ],
  [
    'ClusterTrustBundle',
    { spec: { trustBundle: 'none' } },
    'spec.trustBundle: Invalid value: "<value omitted>": at least one trust anchor must be provided',
  ],
  [
    'MutatingAdmissionPolicyBinding',
    { spec: { policyName: 'a', matchResources: { matchPolicy: 'Some' } } },
    'spec.matchResources.matchPolicy: Unsupported value: "Some": supported values: "Equivalent", "Exact"',
  ],
  [
    'DeviceClass',
    { spec: { selectors: [{ cel: { expression: '1' } }], extendedResourceName: 'cpu' } },
    '[spec.selectors[0].cel.expression: Invalid value: "1": must evaluate to bool or the unknown type, not int, spec.extendedResourceName: Invalid value: "cpu": must be a valid extended resource name]',
  ],
  [
    'DeviceTaintRule',
    { spec: { taint: { key: 'a', effect: 'PreferNoSchedule' } } },
    'spec.taint.effect: Unsupported value: "PreferNoSchedule": supported values: "NoExecute", "NoSchedule", "None"',
  ],
  [
    'ResourceClaim',
    { spec: { devices: { requests: [{ name: 'gpu' }] } } },
    'spec.devices.requests[0]: Required value: exactly one of `exactly` or `firstAvailable` is required',
  ],
  [
    'ResourceClaimTemplate',
    { spec: { spec: { devices: { requests: [{ name: 'gpu', exactly: {} }] } } } },
    'spec.spec.devices.requests[0].exactly.deviceClassName: Required value',
  ],
  [
    'ResourceSlice',
    { spec: { driver: 'gpu.example.com', pool: { name: 'one', generation: 1, resourceSliceCount: 1 } } },
    'spec: Required value: exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required',
  ],
  ['StorageVersionMigration', { spec: { resource: {} } }, 'spec.resource.resource: Required value'],
  [
    'ValidatingAdmissionPolicy',
    { spec: {} },
    '[spec.matchConstraints: Required value, spec.validations: Required value: validations or auditAnnotations must contain at least one item, spec.auditAnnotations: Required value: validations or auditAnnotations must contain at least one item]',
  ],
  [
    'ValidatingAdmissionPolicyBinding',
    { spec: { policyName: 'a' } },
    'spec.validationActions: Required value: at least one validation action is required',
  ],
  [
    'CustomResourceDefinition',
    {
      spec: {
        group: 'example.com',
        scope: 'Namespaced',
        names: { plural: 'wheels', kind: 'Wheel' },
        versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { properties: { a: {} } } } }],
      },
    },
    '[spec.validation.openAPIV3Schema.properties[a].type: Required value: must not be empty for specified object fields, spec.validation.openAPIV3Schema.type: Required value: must not be empty at the root]',
  ],
  ['PodPreset', { spec: {} }, 'spec.volumes, env, envFrom, volumeMounts: Required value: must specify at least one'],
];
