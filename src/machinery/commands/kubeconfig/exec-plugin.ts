/** Runs a kubeconfig's exec credential plugin. Source: Kubernetes documentation, "client-go credential plugins". */

import { spawn } from 'node:child_process';
import { tryParse } from '../../../lib/collections/json.ts';
import { errorCode, errorMessage } from '../../../lib/errors.ts';
import type { Credentials } from '../../client/http-client.ts';
import { commandFailed } from '../errors.ts';
import type { Cluster, ExecPlugin } from './file.ts';

/** The user may have to sign in through a browser. */
const runMsMax = 10 * 60_000;
const responseBytesMax = 1 << 20;
const clusterConfig = 'client.authentication.k8s.io/exec';

interface Given {
  credentials: Credentials;
  untilMs: number;
}

/** Runs the plugin on first use, and again when the credentials expire. */
export function credentialsBy(plugin: ExecPlugin, cluster: Cluster): () => Promise<Credentials> {
  let given: Given | undefined;
  let run: Promise<Given> | undefined;
  return async () => {
    if (given && given.untilMs > Date.now()) return given.credentials;
    run ??= request(plugin, cluster).finally(() => {
      run = undefined;
    });
    given = await run;
    return given.credentials;
  };
}

async function request(plugin: ExecPlugin, cluster: Cluster): Promise<Given> {
  const failed = (why: string, cause?: unknown) =>
    commandFailed(`the kubeconfig's credential plugin ${plugin.command} ${why}`, cause);
  const { apiVersion = '', interactiveMode = 'IfAvailable' } = plugin;
  const interactive = process.stdin.isTTY === true && interactiveMode !== 'Never';
  if (interactiveMode === 'Always' && !interactive) throw failed('needs a terminal');
  const spec = { interactive, ...(plugin.provideClusterInfo && { cluster: shown(cluster) }) };
  const info = JSON.stringify({ apiVersion, kind: 'ExecCredential', spec });
  const own = Object.fromEntries((plugin.env ?? []).map(({ name, value }) => [name, value]));
  let text: string;
  try {
    text = await outputOf(plugin, { ...process.env, ...own, KUBERNETES_EXEC_INFO: info }, interactive);
  } catch (error) {
    const hint = plugin.installHint ? `\n${plugin.installHint}` : '';
    throw failed(errorCode(error) === 'ENOENT' ? `is not installed${hint}` : `failed: ${errorMessage(error)}`, error);
  }
  // Output that is not JSON counts as having no credentials.
  const { status } = (tryParse(text) ?? {}) as PluginOutput;
  const { token, clientCertificateData: cert, clientKeyData: key, expirationTimestamp } = status ?? {};
  if (!token && !(cert && key)) throw failed('returned neither a token nor a certificate and key');
  return {
    credentials: { ...(token && { headers: { authorization: `Bearer ${token}` } }), ...(cert && key && { cert, key }) },
    untilMs: expirationTimestamp ? Date.parse(expirationTimestamp) : Number.POSITIVE_INFINITY,
  };
}

interface PluginOutput {
  status?: { token?: string; clientCertificateData?: string; clientKeyData?: string; expirationTimestamp?: string };
}

function shown({ extensions, ...cluster }: Cluster): object {
  const { 'certificate-authority': _, ...rest } = cluster;
  return { ...rest, config: extensions?.find(({ name }) => name === clusterConfig)?.extension ?? null };
}

/** The plugin's standard output. It may interact with the user on the terminal. */
function outputOf({ command, args }: ExecPlugin, env: NodeJS.ProcessEnv, interactive: boolean): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args ?? [], {
      env,
      stdio: [interactive ? 'inherit' : 'ignore', 'pipe', 'inherit'],
      timeout: runMsMax,
    });
    let text = '';
    child.stdout?.setEncoding('utf8').on('data', (piece: string) => {
      text += piece;
      if (text.length > responseBytesMax) child.kill();
    });
    child.on('error', reject);
    child.on('close', (code, signal) => (code === 0 ? resolve(text) : reject(new Error(signal ?? `exit code ${code}`))));
  });
}
