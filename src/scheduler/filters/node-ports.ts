import { holderOf, type Port, type PortHolder, portKey, portText } from '../../machinery/network/host-ports.ts';
import type { NodeState } from '../node-state.ts';
import type { Failure, Filter } from '../types.ts';

interface PortFailure extends Failure {
  holder: PortHolder & { port: string };
}

const reasons = ["node(s) didn't have free ports for the requested pod ports"];

/** Checks that the pod's host ports are free of other pods and of the host's own listeners. */
export const nodePorts: Filter = {
  name: 'NodePorts',
  retryOn: ['pod-gone', 'node-ports'],
  prepare({ pod, hostPorts }, { servicesAt }) {
    if (hostPorts.length === 0) return undefined;
    const wanted = hostPorts.map((port) => ({ port, services: servicesAt(port) }));
    return {
      test: (node): PortFailure | undefined => {
        for (const { port, services } of wanted) {
          const holder = holderOf(node.node, port, pod, services);
          if (holder) return { filter: 'NodePorts', reasons, unresolvable: true, holder: { ...holder, port: portText(port) } };
        }
        const taken = hostPorts.find(({ protocol, port, ip }) => node.isPortTaken(protocol, port, ip));
        return taken && { filter: 'NodePorts', reasons, holder: { what: 'pod', ...nameOf(node, taken), port: portText(taken) } };
      },
    };
  },
};

function nameOf(node: NodeState, taken: Port): { name?: string } {
  for (const { pod, hostPorts } of node.pods()) {
    const { namespace, name } = pod.metadata;
    if (hostPorts.some((port) => portKey(port) === portKey(taken))) return { name: `${namespace}/${name}` };
  }
  return {};
}
