/** Metrics of webhook calls and rejections, under Kubernetes' names. */
import { apiMetrics } from '../../machinery/metrics/declarations.ts';
import { daemonMeters } from '../../machinery/metrics/meters.ts';
import type { Phase } from './types.ts';

const types: Record<Phase, string> = { mutating: 'admit', validating: 'validating' };

const {
  apiserver_admission_webhook_admission_duration_seconds: duration,
  apiserver_admission_webhook_rejection_count: rejections,
  apiserver_admission_webhook_fail_open_count: ignored,
} = apiMetrics;
const bounds = [0.005, 0.025, 0.1, 0.5, 1, 2.5, 10, 25];

/** `refusal`: the code that the caller gets, and whether the webhook itself refused. */
export function recordHookCall(
  { name, phase, operation }: { name: string; phase: Phase; operation: string },
  seconds: number,
  refusal?: { code: number; byWebhook: boolean },
): void {
  const type = types[phase];
  daemonMeters.observe(duration, bounds, { name, type, operation, rejected: String(refusal !== undefined) }, seconds);
  if (!refusal) return;
  const error_type = refusal.byWebhook ? 'no_error' : 'calling_webhook_error';
  const rejection_code = String(Math.min(refusal.code, 600));
  daemonMeters.count(rejections, { name, type, operation, error_type, rejection_code });
}

export function recordHookFailOpen(name: string, phase: Phase): void {
  daemonMeters.count(ignored, { name, type: types[phase] });
}
