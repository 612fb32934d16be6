/** The host's capacity as cAdvisor's `machine_` metrics. Pure. */

import { type Metric, containerMetrics as metrics } from '../../machinery/metrics/declarations.ts';
import { family, labelsText } from '../../machinery/metrics/text.ts';
import type { HostInfo } from '../capacity/host-info.ts';

/** `cpuinfo` is the text of /proc/cpuinfo, which lists neither cores nor sockets on some CPUs. */
export function hostMetrics(host: Pick<HostInfo, 'capacity' | 'machineId' | 'bootId' | 'systemUuid'>, cpuinfo: string): string {
  const { capacity, machineId, bootId, systemUuid } = host;
  const labels = labelsText({ boot_id: bootId, machine_id: machineId, system_uuid: systemUuid });
  const cpus = cpuinfo.split('\n\n').map((text) => {
    const fieldValue = (key: string) => new RegExp(`^${key}\\s*: (.*)$`, 'm').exec(text)?.[1];
    return { socket: fieldValue('physical id'), core: fieldValue('core id') };
  });
  const sockets = new Set(cpus.flatMap(({ socket }) => socket ?? []));
  const cores = new Set(cpus.flatMap(({ socket, core }) => (core === undefined ? [] : `${socket} ${core}`)));
  const known = (metric: Metric, value: number) => family(metric, value > 0 ? [[labels, value]] : []);
  return [
    known(metrics.machine_cpu_cores, capacity.cpuMilli / 1_000),
    known(metrics.machine_cpu_physical_cores, cores.size),
    known(metrics.machine_cpu_sockets, sockets.size),
    known(metrics.machine_memory_bytes, capacity.memoryBytes),
  ].join('');
}
