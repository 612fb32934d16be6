/** Fixes for the findings of nodes and controllers. Pure. */
import { type Advice, type Remedy, remedy } from '../machinery/diagnosis/advice.ts';
import type { Finding } from '../machinery/diagnosis/findings.ts';
import type { CauseCode } from './explanation.ts';

const install = 'apt install containernetworking-plugins provides the standard ones';

export const createObject = (kind: string, name: string, namespace: string): Remedy =>
  remedy('create-object', `create the ${kind} ${name} in ${namespace}`, { kind, name, namespace });

/** `namespace`: the pod's. */
export function findingFix(finding: Finding | undefined, namespace: string): Advice | undefined {
  switch (finding?.type) {
    case 'missing': {
      const { kind, name } = finding;
      if (kind === 'Secret' || kind === 'ConfigMap') return createObject(kind, name, finding.namespace || namespace);
      return `create the ${kind} ${name}${kind === 'RuntimeClass' ? '' : ` in ${finding.namespace || namespace}`}`;
    }
    case 'key-missing': {
      const { kind, name, key } = finding;
      return remedy('add-key', `add the key ${key} to the ${kind} ${name}`, { kind, name, key });
    }
    case 'command-missing':
      return 'set a command on the container: its image defines none';
    case 'root-refused':
      return remedy('set-user', 'set a runAsUser other than 0 in its securityContext');
    case 'driver-missing':
      return `install the CSI driver ${finding.driver}, or start its pod with node-driver-registrar on the node`;
    case 'mount-busy':
      return 'end the process of the host that uses that mount: lsof MOUNT names it';
    case 'runtime-away': {
      const { endpoint } = finding;
      return `start the container runtime at ${endpoint} (containerd: systemctl status containerd), or set another socket in agent.runtimeEndpoint`;
    }
    case 'runtime-handler-missing': {
      const { handler } = finding;
      return `configure the handler ${handler} in the node's container runtime, or schedule the pod on a node that has it (scheduling.nodeSelector of its RuntimeClass)`;
    }
    case 'sandbox-image-missing':
      return `import the image ${finding.image} into the container runtime: ctr -n k8s.io images import FILE`;
    case 'network-plugin-missing':
      return `install the CNI plugin ${finding.plugin} on the node: ${install}`;
    case 'network-missing': {
      const { folder, network } = finding;
      if (network !== undefined) return `add a CNI configuration for the network ${network} to ${folder}`;
      return `apply the CNI plugin's manifest, whose pods write its configuration to ${folder}; or set agent.network to builtin`;
    }
    case 'name-taken':
      return `choose a name other than ${finding.name}, or rename the other device`;
    case 'network-wrong':
      return `correct ${finding.place}`;
    default:
      return undefined;
  }
}

const causeCodes: Partial<Record<Finding['type'], CauseCode>> = {
  missing: 'object-missing',
  'key-missing': 'key-missing',
  'command-missing': 'program-missing',
  'root-refused': 'root-refused',
};

/** The cause of a container that cannot be created. */
export function findingCode(finding: Finding | undefined): CauseCode | undefined {
  if (!finding || !findingFix(finding, '')) return undefined;
  return causeCodes[finding.type] ?? 'setup-failed';
}
