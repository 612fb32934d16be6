/** The smallest useful object of every kind, as a user would write it, without server-set fields. */

type Fields = Record<string, unknown>;

export const podTemplate = (restartPolicy?: string) => ({
  metadata: { labels: { app: 'web' } },
  spec: { containers: [{ name: 'web', image: 'web:1' }], ...(restartPolicy ? { restartPolicy } : {}) },
});
const selector = { matchLabels: { app: 'web' } };
const workload = { spec: { selector, template: podTemplate() } };
/** A CSR for CN=jane, O=people; its key was discarded. */
const certificateRequest = `-----BEGIN CERTIFICATE REQUEST-----
MIHaMIGCAgEAMCAxDzANBgNVBAoMBnBlb3BsZTENMAsGA1UEAwwEamFuZTBZMBMG
ByqGSM49AgEGCCqGSM49AwEHA0IABH8nu6oCmj+nV+sRKdLtod4pbcOhVZIDHZni
lOYq0JMLVThabbp3G4t+/gP4FrdSOgxGd5x+k9yGmydfEN2zBdSgADAKBggqhkjO
PQQDAgNHADBEAiAlUCP3LjGRUTuC25ieT2AVqC7wpxxe5eoByZOnEmDW5QIgWpdC
kDN0AE+k7IRUoskoCwfU+Po3Lr7NXg9G5GGC0RA=
-----END CERTIFICATE REQUEST-----
`;
/** A CA named people; its key was discarded. */
export const ca = `-----BEGIN CERTIFICATE-----
MIIBeDCCAR+gAwIBAgIUXAcdgd/VkiiZp6hehMJPpwXamiowCgYIKoZIzj0EAwIw
ETEPMA0GA1UEAwwGcGVvcGxlMCAXDTI2MTIyMjA5NTkxMloYDzIxMjYxMTI4MDk1
OTEyWjARMQ8wDQYDVQQDDAZwZW9wbGUwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNC
AARElgcqMndLEnxG3oDyIDjj5AkKgQ90wKR+wQvdYwcRSumhvm6GDXO9GqoeBJKV
JSmfw4ACej/bGT2MF9seu6vio1MwUTAdBgNVHQ4EFgQUXjdNsWKIo9Y4vBu0d7vM
RYmZ/QowHwYDVR0jBBgwFoAUXjdNsWKIo9Y4vBu0d7vMRYmZ/QowDwYDVR0TAQH/
BAUwAwEB/zAKBggqhkjOPQQDAgNHADBEAiAdZVJ3MyTgQRa0SvuF+qiXlToHfipG
Wkr9PZIkOSXeCgIgRPXpYHq4SdWvOjhZLZ9sKgN5vW5dqlkrQ90+PAxIq9A=
-----END CERTIFICATE-----
`;
const rule = { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] };
const webhook = {
  name: 'pods.example.com',
  admissionReviewVersions: ['v1'],
  sideEffects: 'None',
  clientConfig: { url: 'https://example.com/review' },
  rules: [rule],
};

const rbac = 'rbac.authorization.k8s.io';

export interface Example {
  /** Default: `example`. */
  name?: string;
  fields: Fields;
}

export const examples: Record<string, Example> = {
  ClusterSettings: {
    name: 'cluster',
    fields: { spec: { alerts: { receivers: [{ type: 'ntfy', url: 'https://ntfy.example.com/cluster' }] }, scheduler: null } },
  },
  ConfigMap: { fields: { data: { key: 'value' } } },
  APIService: {
    name: 'v1.g.example.com',
    fields: {
      spec: {
        group: 'g.example.com',
        version: 'v1',
        groupPriorityMinimum: 100,
        versionPriority: 10,
        service: { name: 's', namespace: 'n' },
      },
    },
  },
  CertificateSigningRequest: {
    fields: {
      spec: {
        request: Buffer.from(certificateRequest).toString('base64'),
        signerName: 'kubernetes.io/kube-apiserver-client',
        usages: ['client auth'],
      },
    },
  },
  DeviceClass: { fields: { spec: { selectors: [{ cel: { expression: "device.driver == 'gpu.example.com'" } }] } } },
  DeviceTaintRule: {
    fields: {
      spec: { deviceSelector: { driver: 'gpu.example.com' }, taint: { key: 'example.com/broken', effect: 'NoExecute' } },
    },
  },
  ResourceClaim: { fields: { spec: { devices: { requests: [{ name: 'gpu', exactly: { deviceClassName: 'gpu' } }] } } } },
  ResourceClaimTemplate: {
    fields: { spec: { spec: { devices: { requests: [{ name: 'gpu', exactly: { deviceClassName: 'gpu' } }] } } } },
  },
  ResourceSlice: {
    fields: {
      spec: {
        driver: 'gpu.example.com',
        nodeName: 'one',
        pool: { name: 'one', generation: 1, resourceSliceCount: 1 },
        devices: [{ name: 'gpu-0', attributes: { model: { string: 'a100' } }, capacity: { memory: { value: '40Gi' } } }],
      },
    },
  },
  ClusterTrustBundle: { fields: { spec: { trustBundle: ca } } },
  PodCertificateRequest: {
    fields: {
      spec: {
        signerName: 'example.com/pods',
        podName: 'web',
        podUID: '1',
        serviceAccountName: 'default',
        serviceAccountUID: '2',
        nodeName: 'one',
        nodeUID: '3',
        stubPKCS10Request: certificateRequest.replace(/-----.*-----|\n/g, ''),
      },
    },
  },
  StorageVersionMigration: { fields: { spec: { resource: { group: 'apps', resource: 'deployments' } } } },
  ControllerRevision: { fields: { revision: 3, data: { spec: {} } } },
  CronJob: { fields: { spec: { schedule: '*/5 * * * *', jobTemplate: { spec: { template: podTemplate('OnFailure') } } } } },
  Role: { fields: { rules: [{ apiGroups: [''], resources: ['pods'], verbs: ['get'] }] } },
  ClusterRole: { fields: { rules: [{ nonResourceURLs: ['/metrics'], verbs: ['get'] }] } },
  RoleBinding: {
    fields: { roleRef: { kind: 'ClusterRole', name: 'view' }, subjects: [{ apiGroup: rbac, kind: 'User', name: 'alice' }] },
  },
  ClusterRoleBinding: {
    fields: { roleRef: { kind: 'ClusterRole', name: 'view' }, subjects: [{ apiGroup: rbac, kind: 'Group', name: 'team' }] },
  },
  CustomResourceDefinition: {
    name: 'wheels.example.com',
    fields: {
      spec: {
        group: 'example.com',
        scope: 'Namespaced',
        names: { plural: 'wheels', kind: 'Wheel' },
        versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }],
      },
    },
  },
  CSIDriver: { name: 'driver.example.com', fields: { spec: {} } },
  CSINode: { fields: { spec: { drivers: [{ name: 'driver.example.com', nodeID: 'one' }] } } },
  CSIStorageCapacity: { fields: { storageClassName: 'fast', capacity: '1024Mi' } },
  DaemonSet: { fields: workload },
  Deployment: { fields: workload },
  Endpoints: { fields: { subsets: [{ addresses: [{ ip: '10.0.0.1' }], ports: [{ port: 80 }] }] } },
  EndpointSlice: { fields: { addressType: 'IPv4', endpoints: [{ addresses: ['10.0.0.1'] }], ports: [{ port: 80 }] } },
  Event: {
    fields: { involvedObject: { kind: 'Pod', name: 'web', namespace: 'default' }, reason: 'Seen', message: 'it is there' },
  },
  FlowSchema: {
    fields: {
      spec: {
        priorityLevelConfiguration: { name: 'calm' },
        rules: [
          {
            subjects: [{ kind: 'Group', group: { name: 'people' } }],
            nonResourceRules: [{ verbs: ['get'], nonResourceURLs: ['/version'] }],
          },
        ],
      },
    },
  },
  HorizontalPodAutoscaler: {
    fields: { spec: { maxReplicas: 5, scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' } } },
  },
  Ingress: {
    fields: {
      spec: {
        rules: [
          {
            host: 'web.example.com',
            http: { paths: [{ path: '/', pathType: 'Prefix', backend: { service: { name: 'web', port: { number: 80 } } } }] },
          },
        ],
      },
    },
  },
  IngressClass: { fields: { spec: { controller: 'example.com/ingress' } } },
  IPAddress: {
    name: '10.43.0.7',
    fields: { spec: { parentRef: { resource: 'services', namespace: 'default', name: 'web' } } },
  },
  Job: { fields: { spec: { template: podTemplate('Never') } } },
  Lease: { fields: { spec: { holderIdentity: 'me', leaseDurationSeconds: 15 } } },
  LimitRange: { fields: { spec: { limits: [{ type: 'Container', max: { cpu: '2000m' }, min: { memory: '64Mi' } }] } } },
  MutatingWebhookConfiguration: { fields: { webhooks: [webhook] } },
  Namespace: { fields: {} },
  NetworkPolicy: { fields: { spec: { podSelector: selector, ingress: [{ ports: [{ port: 80 }] }] } } },
  Node: { fields: {} },
  PersistentVolume: {
    fields: { spec: { capacity: { storage: '1024Mi' }, accessModes: ['ReadWriteOnce'], hostPath: { path: '/data' } } },
  },
  PersistentVolumeClaim: {
    fields: { spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1024Mi' } } } },
  },
  Pod: { fields: { spec: podTemplate().spec } },
  PodDisruptionBudget: { fields: { spec: { minAvailable: '50%', selector } } },
  PodPreset: { fields: { spec: { selector, env: [{ name: 'A', value: 'b' }] } } },
  PodSecurityPolicy: { fields: { spec: { privileged: false, volumes: ['*'], runAsUser: { rule: 'RunAsAny' } } } },
  PodTemplate: { fields: { template: podTemplate() } },
  PriorityClass: { fields: { value: 1000, description: 'important' } },
  PriorityLevelConfiguration: {
    fields: { spec: { type: 'Limited', limited: { limitResponse: { type: 'Queue', queuing: {} } } } },
  },
  ReplicaSet: { fields: workload },
  ReplicationController: { fields: { spec: { template: podTemplate() } } },
  ResourceQuota: { fields: { spec: { hard: { pods: '10', 'limits.cpu': '4000m' } } } },
  RuntimeClass: { fields: { handler: 'runc' } },
  Secret: { fields: { data: { key: 'dmFsdWU=' } } },
  Service: { fields: { spec: { selector: { app: 'web' }, ports: [{ port: 80 }] } } },
  ServiceAccount: { fields: {} },
  ServiceCIDR: { fields: { spec: { cidrs: ['10.99.0.0/16'] } } },
  StatefulSet: {
    fields: {
      spec: {
        ...workload.spec,
        serviceName: 'web',
        volumeClaimTemplates: [
          {
            metadata: { name: 'data' },
            spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
          },
        ],
      },
    },
  },
  StorageClass: { fields: { provisioner: 'example.com/disks' } },
  MutatingAdmissionPolicy: {
    fields: {
      spec: {
        matchConstraints: {
          resourceRules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] }],
        },
        mutations: [{ patchType: 'JSONPatch', jsonPatch: { expression: "[JSONPatch{op: 'remove', path: '/spec/a'}]" } }],
        reinvocationPolicy: 'Never',
      },
    },
  },
  MutatingAdmissionPolicyBinding: { fields: { spec: { policyName: 'few' } } },
  ValidatingAdmissionPolicy: {
    fields: { spec: { matchConstraints: { resourceRules: [rule] }, validations: [{ expression: 'object.spec.replicas < 5' }] } },
  },
  ValidatingAdmissionPolicyBinding: { fields: { spec: { policyName: 'few', validationActions: ['Deny'] } } },
  ValidatingWebhookConfiguration: { fields: { webhooks: [webhook] } },
  VolumeAttachment: {
    fields: { spec: { attacher: 'driver.example.com', nodeName: 'one', source: { persistentVolumeName: 'data' } } },
  },
  VolumeAttributesClass: { fields: { driverName: 'driver.example.com', parameters: { iops: '100' } } },
};

/** What a signer writes into a request's status. */
export const issuedCertificate = Buffer.from(ca).toString('base64');
