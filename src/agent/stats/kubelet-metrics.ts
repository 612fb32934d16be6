/** Formats the pod metrics of `/metrics`, other than volume and agent metrics. */

import { hasEntry } from '../../host/linux/file-systems/mounts.ts';
import { kubeletMetrics as metrics } from '../../machinery/metrics/declarations.ts';
import { family, labelsText } from '../../machinery/metrics/text.ts';
import { pluginOf } from '../pod-facts/plugin-name.ts';
import { type StatsPod, volumeDir } from './sample.ts';

export interface KubeletFacts {
  nodeName: string;
  /** The version in the Node status: `v1.33.0+…`. */
  version: string;
  /** All non-terminated pods. */
  pods: readonly StatsPod[];
}

export function kubeletMetrics({ nodeName, version, pods }: KubeletFacts): string {
  const states = new Map([...['created', 'running', 'exited'].map((state) => [state, 0] as const)]);
  const volumes = new Map<string, number>();
  const add = (to: Map<string, number>, key: string) => to.set(key, (to.get(key) ?? 0) + 1);
  let running = 0;
  for (const statsPod of pods) {
    const runs = Object.values(statsPod.record.containers).flatMap(({ current }) => current ?? []);
    for (const { state } of runs) add(states, state === 'creating' ? 'created' : state);
    if (runs.some(({ state }) => state === 'running')) running++;
    for (const volume of statsPod.pod().spec?.volumes ?? []) {
      const plugin_name = pluginOf(volume);
      add(volumes, labelsText({ plugin_name, state: 'desired_state_of_world' }));
      if (hasEntry(volumeDir(statsPod, volume.name))) add(volumes, labelsText({ plugin_name, state: 'actual_state_of_world' }));
    }
  }
  const containers = [...states].map(([container_state, count]) => [labelsText({ container_state }), count] as const);
  const [, major = '', minor = ''] = /^v(\d+)\.(\d+)/.exec(version) ?? [];
  const build = labelsText({ major, minor, git_version: version });
  const { user, system } = process.cpuUsage();
  const startedAt = Date.now() / 1_000 - process.uptime();
  return [
    family(metrics.kubelet_node_name, [[labelsText({ node: nodeName }), 1]]),
    family(metrics.kubernetes_build_info, [[build, 1]]),
    family(metrics.kubelet_running_pods, [['', running]]),
    family(metrics.kubelet_running_containers, containers),
    family(metrics.volume_manager_total_volumes, volumes),
    family(metrics.process_cpu_seconds_total, [['', (user + system) / 1e6]]),
    family(metrics.process_resident_memory_bytes, [['', process.memoryUsage.rss()]]),
    family(metrics.process_start_time_seconds, [['', startedAt]]),
  ].join('');
}
