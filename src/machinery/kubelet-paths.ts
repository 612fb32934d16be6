/** The paths of a kubelet that our agents serve, on their socket and their kubelet port alike. Pure. */

export const kubeletPort = 10_250;

/** What tells how a machine and its pods are. All other paths are about its volumes and images. */
const telling = ['configz', 'dns', 'healthz', 'metrics', 'pods', 'runningpods', 'stats', 'summary', 'usage'];
const logs = ['containerLogs', 'logs', 'system-logs'];
const harmless = new Set([...telling, ...logs]);

/** The path as the agent reads it, so that dots cannot lead elsewhere. */
export const plainPath = (path: string): string => new URL(`http://agent${path}`).pathname;

/** POST is allowed for checkpoints and the content of volumes only; exec and the like have subresources of their own. `path` is plain. */
export function mayAskAgent(method: string, path: string): boolean {
  if (method !== 'POST') return method === 'GET' || method === 'HEAD';
  return /^\/(checkpoint|volumes)\//.test(path);
}

/** Whether a GET of this plain path needs no more than the right to look after a machine, which Prometheus has. */
export const onlyTells = (path: string): boolean => path === '/' || harmless.has(path.split('/')[1] ?? '');

/** The agent's path for that of a kubelet. */
export function agentPath(path: string): string {
  const [, what, rest] = /^\/(containerLogs|logs)(\/.*)/.exec(path) ?? [];
  if (what === undefined) return path || '/';
  return `${what === 'logs' ? '/system-logs' : '/logs'}${rest}`;
}
