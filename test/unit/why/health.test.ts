/** The thresholds between healthy, failing and unknown. test/system/why/reports.test.ts has the real sources. */
import * as assert from 'uvu/assert';
import { CounterHistory } from '../../../src/agent/stats/counter-history.ts';
import type { PodSample } from '../../../src/agent/stats/sample.ts';
import type { DaemonSet } from '../../../src/machinery/kinds/kind-types.ts';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import { serviceUnavailable } from '../../../src/machinery/values/status.ts';
import { backendCounters } from '../../../src/network/ingress/failed-requests.ts';
import { concluded } from '../../../src/why/conclusion.ts';
import { limitFindings } from '../../../src/why/diagnosis/limits.ts';
import { keepsRepeating } from '../../../src/why/diagnosis/log-errors.ts';
import { withDiagnosis } from '../../../src/why/diagnosis/pod.ts';
import { keepsRestarting } from '../../../src/why/diagnosis/runs.ts';
import { errorsIn } from '../../../src/why/diagnosis/symptoms.ts';
import { trafficFindings } from '../../../src/why/health/requests.ts';
import { podHealth } from '../../../src/why/health/workloads.ts';
import { withReleasedState } from '../../../src/why/released-states.ts';
import { Sources, type SourcesOptions } from '../../../src/why/sources.ts';
import { explainDaemonSet } from '../../../src/why/workloads/workloads.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('evidence of health');
const pod = {
  metadata: { name: 'web', uid: 'u' },
  spec: { nodeName: 'a', restartPolicy: 'Always', containers: [{ name: 'app' }] },
} as Pod;

function emptyCluster(callAgent?: SourcesOptions['callAgent']): Sources {
  const client = { list: async () => ({ items: [] }), create: async () => ({ status: { allowed: true } }) };
  return new Sources({ client, callAgent, records: () => [], signal: new AbortController().signal } as unknown as SourcesOptions);
}

function countersOf(requests: number, failure: string, times: number, idleSeconds = -1, backendOptions = {}) {
  const report = {
    info: 'Uptime_sec: 60',
    stat: `# pxname,req_tot,hrsp_3xx,hrsp_4xx,lastsess\nspare_1,${requests},0,0,${idleSeconds}`,
    events: `<131>1 - - haproxy 1 - [failed ${failure}] 0\n`.repeat(times),
    spares: new Map([['team_web_80', 'spare_1']]),
    servers: new Map([['spare_1', ['pod']]]),
  };
  return backendCounters(
    [{ name: 'team_web_80', namespace: 'team', service: 'web', port: 80, backendOptions } as never],
    report,
    1_000_000,
  );
}

const trafficCodes = (...counts: Parameters<typeof countersOf>) =>
  trafficFindings({ backends: countersOf(...counts), silentNodes: 0 }).causes?.map(({ code }) => code);

test('the 403 of a route that is closed for a mistake is not blamed on an allowlist', () => {
  const failuresWith = (sources: object[]) => countersOf(100, '990 spare_1 <NOSRV> 403 PR', 100, -1, { sources })[0]?.failures;
  assert.equal([failuresWith([{}]), failuresWith([])], [{ 'source-denied': 100 }, {}]);
});

test("the proxy's own 503 is a failure of the auth server, until a request passes again", () => {
  const guarded = { signIn: { server: { host: 'sso.test' } } };
  assert.equal(trafficCodes(3, '990 spare_1 <NOSRV> 503 LR', 3, -1, guarded), ['auth-unavailable']);
  assert.equal(trafficCodes(100, '940 spare_1 <NOSRV> 503 LR', 50, 1, guarded), []);
  assert.equal(trafficCodes(3, '990 spare_1 <NOSRV> 503 SC', 3, -1, guarded), []);
  assert.equal(trafficCodes(3, '990 spare_1 <NOSRV> 503 LR', 3), []);
});

test('failed requests count if they are frequent, recent, and at a present pod', () => {
  assert.equal(trafficCodes(100, '990 spare_1 pod 500 --', 5), ['backend-errors']);
  assert.equal(trafficCodes(1, '990 spare_1 pod 504 sH', 1), ['backend-timeout']);
  assert.equal(trafficCodes(10_000, '990 spare_1 pod 500 --', 5), []);
  assert.equal(trafficCodes(100, '100 spare_1 pod 500 --', 5), []);
  assert.equal(trafficCodes(100, '990 spare_1 gone 500 --', 5), []);
});

test('an outage has ended when its failures pause, and a later request succeeds', () => {
  assert.equal(trafficCodes(100, '940 spare_1 pod 500 --', 50, 1), []);
  assert.equal(trafficCodes(100, '940 spare_1 pod 500 --', 50, 60), ['backend-errors']);
  assert.equal(trafficCodes(100, '995 spare_1 pod 500 --', 50, 1), ['backend-errors']);
});

test('a client cannot make a route fail by aborting, or by its URL', () => {
  assert.equal(trafficCodes(5, '990 spare_1 pod 503 CC', 5), []);
  assert.equal(trafficCodes(5, '990 other pod 400 PR] "GET /[failed 990 spare_1 pod 500 --', 5), []);
});

test('a missing readiness probe is no finding where the Service waits for the pod to stay up', async () => {
  const labels = { app: 'web' };
  const status = { conditions: [{ type: 'Ready', status: 'True' }] };
  const ready = { ...pod, metadata: { ...pod.metadata, labels }, status } as Pod;
  const noteCount = async (annotations: object) => {
    const service = { metadata: { name: 'web', annotations }, spec: { clusterIP: 'None', selector: labels } };
    const client = { list: async ({ kind }: { kind: string }) => ({ items: kind === 'Service' ? [service] : [] }) };
    const sources = new Sources({ client, records: () => [], signal: new AbortController().signal } as unknown as SourcesOptions);
    return (await podHealth(ready, sources)).notes?.length ?? 0;
  };

  assert.is(await noteCount({ 'kontiki.io/prefer-ready': 'true' }), (await noteCount({})) - 1);
});

test('throttling and OOM kills at the start age out', () => {
  const history = new CounterHistory();
  const usage = { details: { memoryKills: 1, quota: { periods: 300, throttledPeriods: 300 } } };
  const sampled = { statsPod: { record: { containers: {} } }, containers: [{ id: 'c', startedAtMs: 0, usage }] } as PodSample;

  const byMinute = Array.from({ length: 12 }, (_, minute) => {
    const atMs = 30_000 + minute * 60_000;
    const sample = { wallMs: atMs, monotonicMs: atMs, pods: [sampled] };
    history.add(sample);
    const { oomKills, cpuPeriods } = history.countersOf(sampled.statsPod, sampled.containers[0]!, sample);
    return `${oomKills.recent} ${cpuPeriods.throttled}`;
  });
  assert.equal([byMinute[0], byMinute[2], byMinute[11]], ['1 300', '1 0', '0 0']);
});

test('a silent node makes health unknown, and only a failure changes the state for scripts', async () => {
  const respond = async (callAgent: SourcesOptions['callAgent']) => {
    const findings = await limitFindings(pod, emptyCluster(callAgent));
    const { state, health } = withReleasedState(concluded({ ...findings, state: 'healthy, 1 of 1 ready', why: [], fixes: [] }));
    return [state, health];
  };
  const atPidLimit = [{ uid: 'u', containers: [], fullVolumes: [], pidLimit: 100 }];

  assert.equal(await respond(async () => []), ['complete, 1 of 1 ready', undefined]);
  assert.equal(await respond(() => Promise.reject(serviceUnavailable('down'))), ['complete, 1 of 1 ready', 'unknown']);
  assert.equal(await respond(async () => atPidLimit), ['failing, 1 of 1 ready', undefined]);
});

test('a container that is killed every hour has recovered only after a much longer run', () => {
  const at = (hours: number) => new Date(hours * 3_600_000).toISOString();
  const lastState = { terminated: { reason: 'OOMKilled', exitCode: 137, startedAt: at(0), finishedAt: at(1) } };
  const containerStatuses = [{ name: 'app', ready: true, restartCount: 5, state: { running: { startedAt: at(1) } }, lastState }];
  const leaking = { ...pod, status: { containerStatuses } } as Pod;

  assert.ok(keepsRestarting(leaking, Date.parse(at(1.5))));
  assert.not.ok(keepsRestarting(leaking, Date.parse(at(4))));
});

test('an init container that has succeeded is no cause, unlike a sidecar that has ended', async () => {
  const causeCount = async (init: object) => {
    const spec = { ...pod.spec, initContainers: [{ name: 'init', ...init }] };
    const initContainerStatuses = [{ name: 'init', ready: true, restartCount: 0, state: { terminated: { exitCode: 0 } } }];
    const initialized = { ...pod, spec, status: { phase: 'Running', initContainerStatuses } } as Pod;
    const sources = emptyCluster(async () => []);
    return (await withDiagnosis({ state: 'running and ready', why: [], fixes: [] }, initialized, sources)).causes?.length;
  };

  assert.is(await causeCount({}), 0);
  assert.is(await causeCount({ restartPolicy: 'Always' }), 1);
});

test('a line that only mentions errors is none', () => {
  assert.equal(errorsIn(['synced with 0 errors', '"GET /error.html HTTP/1.1" 200 503', 'level=info error=nil']), []);
  assert.is(errorsIn(['{"level":"error"}', '"GET / HTTP/1.1" 502 0', 'TypeError: x']).length, 3);
});

test('retries that have ended are no cause, unlike an error in every round', () => {
  assert.not.ok(keepsRepeating([8, 9, 10]));
  assert.ok(keepsRepeating([8, 18, 28]));
  assert.ok(keepsRepeating([1, 2, 3]));
});

test('a DaemonSet without a status is not healthy', async () => {
  const set = { metadata: { name: 'agent', generation: 1 }, spec: { selector: {} } } as DaemonSet;
  assert.is((await explainDaemonSet(set, emptyCluster())).state, 'unknown');
});

test.run();
