/** The two API servers that are compared. Neither runs controllers by default, so objects change only by the test's requests. */
import { type ChildProcess, spawn } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import https from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { kinds } from '../../../src/api/kinds/index.ts';
import { decodeProtobuf, protobufType } from '../../../src/api/protobuf/decoding.ts';
import { readJson } from '../../../src/machinery/bodies/exact-json.ts';
import { createHttpClient, type HttpClient } from '../../../src/machinery/client/http-client.ts';
import { condaPrograms } from '../../support/conda.ts';
import { freePort } from '../../support/free-port.ts';
import { testCa } from '../../unit/api/certificates.ts';
import { listeningApi } from '../../unit/api/listening.ts';

// biome-ignore lint/suspicious/noExplicitAny: generated objects of any kind
export type Json = any;

/** Kontiki, then Kubernetes. */
export type Pair<T> = [T, T];

export interface Request {
  method: string;
  path: string;
  body?: Json;
  type?: string;
  accept?: string;
  /** Reads watch events up to the first for an object of this name. The body of the response lists them. */
  watchUntil?: string;
}

export interface HttpResponse {
  code: number;
  body: Json;
  warnings: string[];
}

export interface Server {
  request(request: Request): Promise<HttpResponse>;
  close(): Promise<void>;
}

export interface Kubernetes extends Server {
  /** Writes the kubeconfig of an administrator, and returns its path. The requests of the user `audited` are recorded. */
  kubeconfig(user: 'admin' | 'audited'): string;
  auditedVerbs(): string[];
  /** An administrator's client, which the caller must close. */
  client(): HttpClient;
  /** Starts kube-controller-manager with these controllers. */
  startControllers(names: readonly string[], options?: readonly string[]): void;
  startScheduler(options: readonly string[]): void;
}

const auditPolicy = { apiVersion: 'audit.k8s.io/v1', kind: 'Policy', rules: [{ level: 'Metadata', users: ['audited'] }] };

/** The code of an Answer when the connection failed. */
const noResponse = 599;
const serviceCidr = '10.43.0.0/16';
const startTimeoutMs = 5 * 60_000;

/** Off in 1.34, and on in the release that Kontiki targets. */
const laterFeatures =
  `ClusterTrustBundle ClusterTrustBundleProjection ContainerRestartRules DeploymentReplicaSetTerminatingReplicas
  DRAConsumableCapacity DRADeviceBindingConditions DRADeviceTaints DRAExtendedResource DRAPartitionableDevices EnvFiles HostnameOverride
  HPAConfigurableTolerance HPAScaleToZero ImageVolume MaxUnavailableStatefulSet MutableCSINodeAllocatableCount PodCertificateRequest
  RelaxedServiceNameValidation ResourceHealthStatus StrictIPCIDRValidation`.split(/\s+/);

async function eventsOf(response: IncomingMessage, lastName: string): Promise<Json[]> {
  const events: Json[] = [];
  for await (const line of createInterface(response)) {
    events.push(JSON.parse(line));
    if (events.at(-1).object.metadata.name === lastName) break;
  }
  response.destroy();
  return events;
}

function requester(port: number, agent: https.Agent, credentials: object): Server['request'] {
  return async ({ method, path, body, watchUntil, type = 'application/json', accept = 'application/json' }) => {
    const headers = { ...credentials, accept, 'content-type': type, 'user-agent': 'differential/1' };
    const request = https.request({ host: '127.0.0.1', port, agent, method, path, headers });
    request.end(body === undefined || Buffer.isBuffer(body) ? body : JSON.stringify(body));
    const response = await once(request, 'response').then(
      ([first]) => first as IncomingMessage,
      (error: Error) => error,
    );
    // kube-apiserver closes the connection when a handler panics.
    if (response instanceof Error) return { code: noResponse, body: { message: response.message }, warnings: [] };
    if (watchUntil && response.statusCode === 200) return { code: 200, body: await eventsOf(response, watchUntil), warnings: [] };

    const bytes = await buffer(response);
    const contentType = response.headers['content-type'] ?? '';
    const text = bytes.toString('utf8');
    return {
      code: response.statusCode ?? 0,
      body: contentType === protobufType ? decodeProtobuf(bytes) : contentType.includes('json') ? readJson(text) : text,
      warnings: response.headersDistinct.warning ?? [],
    };
  };
}

export async function startKontiki(): Promise<Server> {
  const it = await listeningApi({ kinds, serviceCidr });
  return { request: requester(it.port, it.agents.admin, {}), close: it.close };
}

/** kube-apiserver and etcd, on loopback. What a test stores there may name no server but the test's own. */
export async function startKubernetes(): Promise<Kubernetes> {
  const [kubernetes, etcd] = [await condaPrograms('kubernetes-server=1.34.3'), await condaPrograms('etcd=3.4.16')];
  const cwd = mkdtempSync(join(tmpdir(), 'kontiki-differential-'));
  const ca = await testCa();
  const { cert, key } = await ca.issue('CN=server');
  const token = randomUUID();
  const signing = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ type: 'sec1', format: 'pem' });
  const tokens = ['admin', 'audited'].map((user) => `${user}-${token},${user},,system:masters\n`).join('');
  const files = { cert, key, signing, tokens, ca: ca.ca, policy: JSON.stringify(auditPolicy) };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
  const [port, client, peer] = [await freePort(), await freePort(), await freePort()];
  const log = openSync(join(cwd, 'log'), 'a');
  // setpriv ends both when the test is killed.
  const start = (...command: string[]) =>
    spawn('setpriv', ['--pdeathsig=KILL', ...command], { cwd, stdio: ['ignore', log, log] });
  const processes: ChildProcess[] = [
    start(
      join(etcd, 'etcd'),
      '--unsafe-no-fsync',
      `--listen-client-urls=http://127.0.0.1:${client}`,
      `--advertise-client-urls=http://127.0.0.1:${client}`,
      `--listen-peer-urls=http://127.0.0.1:${peer}`,
    ),
    start(
      join(kubernetes, 'kube-apiserver'),
      `--etcd-servers=http://127.0.0.1:${client}`,
      `--secure-port=${port}`,
      `--service-cluster-ip-range=${serviceCidr}`,
      `--feature-gates=${laterFeatures.map((name) => `${name}=true`).join()}`,
      ...`--bind-address=127.0.0.1 --advertise-address=192.0.2.1 --endpoint-reconciler-type=none --allow-privileged --watch-cache=false
        --disable-admission-plugins=TaintNodesByCondition --audit-policy-file=policy --audit-log-path=audit
        --tls-cert-file=cert --tls-private-key-file=key --token-auth-file=tokens --authorization-mode=RBAC
        --service-account-issuer=https://kubernetes.default.svc --service-account-key-file=signing
        --service-account-signing-key-file=signing`.split(/\s+/),
    ),
  ];
  const ended = processes.map((child) => once(child, 'exit'));
  const agent = new https.Agent({ keepAlive: true, ca: ca.ca });
  const request = requester(port, agent, { authorization: `Bearer admin-${token}` });
  const close = async () => {
    agent.destroy();
    for (const child of processes) child.kill('SIGKILL');
    await Promise.all(ended);
    rmSync(cwd, { recursive: true });
  };

  const kubeconfig = (user: string) => {
    const file = join(cwd, `${user}.kubeconfig`);
    const clusters = [{ name: 'it', cluster: { server: `https://127.0.0.1:${port}`, 'certificate-authority': join(cwd, 'ca') } }];
    const users = [{ name: user, user: { token: `${user}-${token}` } }];
    const contexts = [{ name: 'it', context: { cluster: 'it', user } }];
    writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'Config', clusters, users, contexts, 'current-context': 'it' }));
    return file;
  };
  const auditedVerbs = () =>
    readFileSync(join(cwd, 'audit'), 'utf8')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line).verb);
  const startComponent = (program: string, options: readonly string[]) => {
    const common = [`--kubeconfig=${kubeconfig('admin')}`, '--leader-elect=false', '--secure-port=0'];
    const child = start(join(kubernetes, program), ...common, ...options);
    processes.push(child);
    ended.push(once(child, 'exit'));
  };
  const startControllers = (names: readonly string[], options: readonly string[] = []) => {
    const keys = ['--root-ca-file=ca', '--service-account-private-key-file=signing'];
    startComponent('kube-controller-manager', [`--controllers=${names.join()}`, ...keys, ...options]);
  };
  const startScheduler = (options: readonly string[]) => startComponent('kube-scheduler', options);
  const credentials = async () => ({ headers: { authorization: `Bearer admin-${token}` } });
  const newClient = () => createHttpClient({ url: `https://127.0.0.1:${port}`, ca: ca.ca, credentials });

  const untilMs = Date.now() + startTimeoutMs;
  for (;;) {
    const last = await request({ method: 'GET', path: '/readyz' });
    if (last.code === 200)
      return { request, close, kubeconfig, auditedVerbs, client: newClient, startControllers, startScheduler };
    if (Date.now() > untilMs || processes.some(({ exitCode }) => exitCode !== null)) {
      const output = readFileSync(join(cwd, 'log'), 'utf8').slice(-3_000);
      await close();
      throw new Error(`kube-apiserver did not get ready: ${JSON.stringify(last.body)}\n${output}`);
    }
    await sleep(250);
  }
}
