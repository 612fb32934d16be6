/** Turns a HelmChart into the commands and files for Helm, with the meaning that k3s gives its fields. Pure. */

import { registryOf } from '../../../images/index.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { type HelmChart, type HelmValues, targetNamespaceOf } from '../../../machinery/helm/helm-charts.ts';
import { durationMs } from '../../../machinery/values/duration.ts';
import type { SandboxJob } from '../linux/sandbox.ts';

/** What a HelmChart refers to. */
export interface Referenced {
  config: HelmValues;
  /** The values files, lowest precedence first. */
  values: readonly string[];
  /** What no message may show. */
  secretTexts(): Promise<string[]>;
  /** The values in the HelmChart and its HelmChartConfig. They may come from a SOPS file, so no Event may show them. */
  inlineTexts(): Promise<string[]>;
  /** The data of `authSecret`. */
  auth: Readonly<Record<string, string>>;
  dockerConfig: string | undefined;
  caCertificates: readonly string[];
  /** Changes with everything that calls for an upgrade. */
  configHash: string;
}

/** Helm's timeout applies to each hook. A whole run is killed after three times as long. */
const timeoutFactor = 3;
const timeoutMsMin = 60_000;

type JobFiles = Map<string, Uint8Array | string>;
const invalid = (why: string) => new NodeError('InvalidConfig', why);

function jobOf(chart: HelmChart, kubeconfig: string, commands: string[][], files: JobFiles = new Map()): SandboxJob {
  const { timeout = '5m', driver = 'secret' } = chart.spec ?? {};
  commands.at(-1)?.push(`--namespace=${targetNamespaceOf(chart)}`, `--timeout=${timeout}`);
  return {
    commands: commands.map((words) => ['helm', ...words]),
    files: files.set('/helm/kubeconfig', kubeconfig),
    environment: {
      KUBECONFIG: '/helm/kubeconfig',
      HELM_CONFIG_HOME: '/helm',
      HELM_CACHE_HOME: '/helm/cache',
      HELM_DRIVER: driver,
    },
    hasNetwork: true,
    directHost: /server: https:\/\/(\S+)/.exec(kubeconfig)?.[1],
    timeoutMs: timeoutFactor * Math.max(timeoutMsMin, durationMs(timeout)),
    failureText,
  };
}

/** Warnings come before Helm's error, and could crowd it out. `repo update` prints its reason only to the standard output. */
function failureText(errors: string, output: string): string {
  const error = errors.slice(Math.max(0, errors.search(/^Error: /m))).trim();
  const reason = /^\.\.\.Unable to get an update .*\n\t(.*)/m.exec(output)?.[1];
  return reason ? `${error}: ${reason}` : error;
}

/** Helm looks for the login of Docker Hub under the name that `docker login` gives it. */
const loginKeyOf = (registry: string) => (registryOf(registry) === 'docker.io' ? 'https://index.docker.io/v1/' : registry);

export const uninstallJob = (chart: HelmChart, kubeconfig: string): SandboxJob =>
  jobOf(chart, kubeconfig, [['uninstall', chart.metadata.name, '--ignore-not-found', '--wait']]);

const verbOptions = {
  // Without --reset-values, removing the last value would keep the old ones.
  upgrade: ['--install', '--reset-values'],
  // Repeats a failed install with its hooks, and adopts the objects that exist.
  install: ['--replace'],
  // Renders with the cluster's capabilities, although another release may own some objects. It changes nothing.
  template: ['--dry-run=server', '--take-ownership'],
};

/** Credentials go into files, since every user of the host can read arguments. Throws NodeError 'InvalidConfig'. */
export function chartJob(
  verb: keyof typeof verbOptions,
  chart: HelmChart,
  referenced: Referenced,
  kubeconfig: string,
  labels?: string,
): SandboxJob {
  const spec = chart.spec ?? {};
  const { config, values, auth, caCertificates } = referenced;
  const files: JobFiles = new Map();
  const file = (name: string, content: Uint8Array | string | undefined) => {
    if (content) files.set(`/helm/${name}`, content);
    return content ? `/helm/${name}` : undefined;
  };
  const caFile = file('ca.pem', caCertificates.join('\n'));
  const [certFile, keyFile] = ['tls.crt', 'tls.key'].map((name) => file(name, auth[name]));
  const commands: string[][] = [];
  let source = file('chart.tgz', spec.chartContent && Buffer.from(spec.chartContent, 'base64'));
  const { repo = '', chart: name = '' } = spec;
  if (!source && `${repo}${name}`.includes('%{KUBERNETES_API}%'))
    throw invalid('this chart is packaged with k3s, and only k3s serves it: remove this HelmChart, or set repo and chart');
  if (!source && name === '') throw invalid('spec.chart or spec.chartContent is required');
  if (!source && repo !== '' && !repo.startsWith('oci://') && !name.includes('://')) {
    const { username, password } = auth;
    const options = { insecure_skip_tls_verify: spec.insecureSkipTLSVerify, pass_credentials_all: spec.authPassCredentials };
    const repository = { name: 'repo', url: repo, username, password, caFile, certFile, keyFile, ...options };
    file('repositories.yaml', JSON.stringify({ repositories: [repository] }));
    commands.push(['repo', 'update']);
    source = `repo/${name}`;
  }
  source ??= name.includes('://') || repo === '' ? name : `${repo.replace(/\/$/, '')}/${name}`;
  const isSecretUrl = /^https?:/.test(source) && credentialsIn(source).length > 0;
  if (isSecretUrl) {
    // Only a repository's index lets Helm read an archive's URL from a file.
    const archive = [{ apiVersion: 'v2', name: 'archive', version: '1.0.0', urls: [source] }];
    file('cache/repository/repo-index.yaml', JSON.stringify({ apiVersion: 'v1', entries: { archive } }));
    file('repositories.yaml', JSON.stringify({ repositories: [{ name: 'repo', url: new URL(source).origin }] }));
    source = 'repo/archive';
  }
  const registry = /^oci:\/\/([^/]+)/.exec(source)?.[1];
  const login = { auth: Buffer.from(`${auth.username}:${auth.password}`).toString('base64') };
  const logins = registry && auth.password && JSON.stringify({ auths: { [loginKeyOf(registry)]: login } });
  file('registry/config.json', referenced.dockerConfig ?? logins);
  const options = {
    version: spec.chartContent || isSecretUrl ? undefined : spec.version,
    'ca-file': caFile,
    'cert-file': certFile,
    'key-file': keyFile,
    'insecure-skip-tls-verify': spec.insecureSkipTLSVerify,
    'plain-http': spec.plainHTTP,
    'create-namespace': spec.createNamespace,
    'take-ownership': spec.takeOwnership,
    // Helm refuses `auto` for a first install, and it is the default.
    'server-side': (config.serverSide ?? spec.serverSide)?.replace('auto', ''),
    'force-conflicts': config.forceConflicts ?? spec.forceConflicts,
    labels,
  };
  // Helm reads a source that starts with a dash as an option.
  if (source.startsWith('-')) throw invalid('spec.chart must not start with a dash');
  commands.push([
    ...[verb, chart.metadata.name, source, ...verbOptions[verb]],
    ...Object.entries(options).flatMap(([option, value]) => (value ? [`--${option}=${value}`] : [])),
    ...values.map((text, index) => `--values=${file(`values-${index}.yaml`, text || '{}')}`),
    ...Object.entries(spec.set ?? {})
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, value], index) => setOption(key, value, `/helm/set-${index}`, files)),
  ]);
  return jobOf(chart, kubeconfig, commands, files);
}

/** A string may be a password, so it is passed in a file, with the result that `--set-string` has in k3s. */
function setOption(key: string, value: string | number, path: string, files: JobFiles): string {
  if (typeof value !== 'string' || /^(?:true|false|null)$/i.test(value)) return `--set=${key}=${value}`;

  // k3s escapes all commas, so a list has one item.
  const item = /^\{((?:[^\\}]|\\.)*)\}$/s.exec(value)?.[1];
  files.set(path, (item ?? value).replace(/\\(.?)/gs, '$1'));
  return `--set-file=${key}=${item === undefined ? path : `{${path}}`}`;
}

/** The parts of a URL that may be secret. */
export function credentialsIn(text: string | undefined): string[] {
  const url = URL.parse(text ?? '');
  return url ? [url.password || url.username, url.search.slice(1)].filter(Boolean) : [];
}
