/** The body of `/configz`: this node's settings as a KubeletConfiguration, where there are equivalents. Pure. */
import { formatMilli } from '../../machinery/values/quantity.ts';
import { clusterDomain } from '../../network/index.ts';
import type { AgentOptions } from '../agent-options.ts';
import { logBytesMax, logFilesMax } from '../pod-facts/linux/log-rotation.ts';

export function kubeletConfiguration(options: AgentOptions, clusterDNS: readonly string[]): object {
  const { kubelet, imageGarbage, systemReserved, switchOffGrace, staticPodPath, resolvConf } = options;
  return {
    kind: 'KubeletConfiguration',
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    ...kubelet,
    authentication: { anonymous: { enabled: false }, webhook: { enabled: true } },
    authorization: { mode: 'Webhook' },
    maxPods: options.podsMax,
    podLogsDir: '/var/log/pods',
    containerLogMaxSize: `${logBytesMax / 1024 ** 2}Mi`,
    containerLogMaxFiles: logFilesMax,
    clusterDomain,
    clusterDNS,
    ...(resolvConf !== undefined && { resolvConf }),
    ...(staticPodPath !== undefined && { staticPodPath }),
    ...(imageGarbage && {
      imageGCHighThresholdPercent: imageGarbage.highPercent,
      imageGCLowThresholdPercent: imageGarbage.lowPercent,
      imageMinimumGCAge: `${imageGarbage.minimumAgeMs / 1_000}s`,
      imageMaximumGCAge: `${imageGarbage.maximumAgeMs / 1_000}s`,
    }),
    ...(switchOffGrace && {
      shutdownGracePeriod: `${switchOffGrace.totalMs / 1_000}s`,
      shutdownGracePeriodCriticalPods: `${switchOffGrace.criticalMs / 1_000}s`,
    }),
    allowedUnsafeSysctls: options.allowedUnsafeSysctls ?? [],
    cpuManagerPolicy: options.cpuManager ?? 'none',
    systemReserved: { cpu: formatMilli(systemReserved.cpuMilli), memory: String(systemReserved.memoryBytes) },
  };
}
