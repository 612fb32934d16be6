/** The firing alerts, each with the namespaced object that it is about. Pure. */
import type { AlertObject, FiringAlert } from '../../machinery/diagnosis/active-alerts.ts';
import type { Alert } from '../../rpc/messages/alerts.ts';

export function activeAlerts(alerts: readonly Alert[]): FiringAlert[] {
  return alerts
    .filter(({ endedMs }) => endedMs === undefined)
    .map((alert) => {
      const { id, name, cause, fix, sinceMs, undiagnosed } = alert;
      return { id, name, cause, fix, sinceMs, object: objectOf(alert), undiagnosed };
    });
}

function objectOf({ object }: Alert): AlertObject | undefined {
  if (!object?.namespace) return undefined;

  const { group, resource, namespace, name } = object;
  return { group, resource, namespace, name };
}
