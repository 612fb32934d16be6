/** What nodes apply of a pod's ports and addresses, for host ports and NetworkPolicies. Pure. */
import type { Pod } from '../kinds/types.ts';
import {
  type Check,
  type Checked,
  checkObject,
  fields,
  ip,
  once,
  or,
  port,
  protocol,
  someOf,
  text,
  withLabelsOnly,
} from './values.ts';

const portFields = { name: text, protocol, containerPort: port };
const ownPort = fields(portFields, ['containerPort']);
/** As in Kubernetes, the API accepts any text as `hostIP`. */
const hostPort = fields({ ...portFields, hostPort: port, hostIP: or(ip, '') }, ['containerPort']);

const containerPort: Check = (value, skipped) =>
  ((value as { hostPort?: unknown })?.hostPort ? hostPort : ownPort)(value, skipped);
const containers = someOf(fields({ ports: someOf(containerPort) }));

const pod = fields({
  spec: fields({ containers, initContainers: containers }),
  status: fields({ podIP: or(ip, ''), podIPs: someOf(fields({ ip: or(ip, '') })) }),
});

const hasHostPort = ({ spec }: Pod) =>
  [spec?.containers, spec?.initContainers].flat().some((one) => [one?.ports].flat().some((port) => port?.hostPort));

/** Cheap for the many pods without host ports. Nothing is forwarded to a pod on the host network. */
export const hostPortProblem = (given: Pod): string | undefined =>
  !given.spec?.hostNetwork && hasHostPort(given) ? checkPod(given).problem : undefined;

export const checkPod = once(
  (given: Pod): Checked<Pod> =>
    checkObject(given, pod, {
      substitute: withLabelsOnly,
      loss: 'The pod gets no host ports, and no NetworkPolicy allows it as a peer',
    }),
);
