/** Turns what earlier releases have stored into today's form. Each function returns undefined if nothing is to change. Pure. */
import { isDeepStrictEqual } from 'node:util';
import { asBuffer, decodeJson } from '../../lib/text/bytes.ts';
import { problemObject } from '../../machinery/diagnosis/problems.ts';
import { edited, goEdits, isRepair } from '../../machinery/go-form/go-json.ts';
import { helmCharts } from '../../machinery/helm/helm-charts.ts';
import type { KindDefinition } from '../../machinery/resources/kind.ts';
import * as r from '../../machinery/resources/resources.ts';
import type { TokenRecord } from '../../records/cluster-records.ts';
import type { Alert, AlertRecord } from '../../rpc/messages/alerts.ts';

/**
 * Releases up to 0.2.0 stored values that Go cannot decode: odd timestamps, and "" as a CRD's `subresources.status`. The result is
 * what the API already serves. Only a CRD's spec may change: a changed pod template would start a rollout.
 */
export function currentObject({ kind, versions }: KindDefinition, stored: Uint8Array): Uint8Array | undefined {
  const repairs = goEdits(asBuffer(stored), versions[0].schema).filter(isRepair);
  if (repairs.length === 0) return undefined;

  const repaired = edited(asBuffer(stored), repairs);
  const specOf = (value: Uint8Array) => decodeJson<{ spec?: unknown }>(value).spec;
  return kind === r.customResourceDefinitions.kind || isDeepStrictEqual(specOf(stored), specOf(repaired)) ? repaired : undefined;
}

/** Early builds of 0.1.0 stored no lifetime. Such a token counts as issued in 1970, so only its expiry decides. */
export function currentToken(token: Omit<TokenRecord, 'ttlMs'> & { ttlMs?: number }): TokenRecord | undefined {
  return token.ttlMs === undefined ? { ...token, ttlMs: token.expiresMs } : undefined;
}

/** Each pattern captures NAMESPACE/NAME. */
const alertIds: [id: RegExp, resource: r.Resource][] = [
  [/^workloads\/Deployment\/([^/]+\/[^/]+)$/, r.deployments],
  [/^workloads\/StatefulSet\/([^/]+\/[^/]+)$/, r.statefulSets],
  [/^workloads\/DaemonSet\/([^/]+\/[^/]+)$/, r.daemonSets],
  [/^helm-charts\/([^/]+\/[^/]+)$/, helmCharts],
  [/^certificates\/([^/]+\/[^/]+)$/, r.secrets],
  [/^copies\/(?:[^/]+\/)?([^/]+\/[^/]+)$/, r.persistentVolumeClaims],
  [/^volume-io\/([^/]+\/[^/]+)\/[^/]+$/, r.persistentVolumeClaims],
  [/^disks\/volume ([^/]+\/[^/]+)$/, r.persistentVolumeClaims],
  [/^backups\/damaged\/([^/]+\/[^/]+)$/, r.persistentVolumeClaims],
];

/** Releases before 1.1.0 named an alert's object only in its ID. Until it has one, only administrators see the alert. */
export function currentAlerts(record: AlertRecord): AlertRecord | undefined {
  const alerts = record.alerts.map(withObject);
  return alerts.some((alert, index) => alert !== record.alerts[index]) ? { ...record, alerts } : undefined;
}

function withObject(alert: Alert): Alert {
  const { id, about, object } = alert;
  if (object) return alert;

  for (const [pattern, resource] of alertIds) {
    const [, key] = pattern.exec(id) ?? [];
    if (key === undefined) continue;

    // A workload's texts hold a diagnosis that was made with all permissions.
    const undiagnosed = { cause: `${about} is not healthy`, fix: 'kontiki why cluster' };
    return { ...alert, object: problemObject(resource, key), ...(id.startsWith('workloads/') && { undiagnosed }) };
  }
  return alert;
}
