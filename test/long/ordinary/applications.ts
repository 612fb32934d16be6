/** What the teams run, and how their clients use it. The name of every object contains that of its application. */
import type { RequestOptions } from './http.ts';

/** Sends a request to the application, from outside the cluster. */
export type Send = (path: string, options?: RequestOptions) => Promise<string>;

export interface Application {
  name: string;
  namespace: string;
  /** A Compose project, which publishes this port. The others are charts with an Ingress. */
  composePort?: number;
  /** After the first deployment. */
  setUp?(send: Send): Promise<unknown>;
  /** One operation, which stores the number if the application has `numbers`. */
  use(send: Send, number: number): Promise<unknown>;
  numbers?(send: Send): Promise<number[]>;
}

const numberList: Pick<Application, 'use' | 'numbers'> = {
  use: (send, number) => send(`/${number}`, { method: 'PUT' }),
  numbers: async (send) => JSON.parse(await send('/')),
};

export const storefront: Application = { name: 'storefront', namespace: 'shop', use: (send) => send('/') };
export const shop: Application = { name: 'shop', namespace: 'shop', ...numberList };
const notes: Application = { name: 'notes', namespace: 'web', composePort: 8080, ...numberList };

export const files: Application = {
  name: 'files',
  namespace: 'web',
  use: (send, number) => send(`/pages/${number}`, { method: 'PUT', body: 'x'.repeat(10_000) }),
  numbers: async (send) => {
    const entries: { name: string; size: number }[] = JSON.parse(await send('/pages/'));
    return entries.filter(({ size }) => size === 10_000).map(({ name }) => Number(name));
  },
};

const password = 'only-for-this-test';
const xmlValue = (content: string) => `<value>${content}</value>`;

/** As WordPress' mobile apps call it. */
async function xmlRpc(send: Send, method: string, fields: Record<string, string>): Promise<string> {
  const members = Object.entries(fields).map(([name, text]) => `<member><name>${name}</name>${xmlValue(text)}</member>`);
  const params = ['1', 'owner', password, `<struct>${members.join('')}</struct>`].map((one) => `<param>${xmlValue(one)}</param>`);
  const body = `<?xml version="1.0"?><methodCall><methodName>${method}</methodName><params>${params.join('')}</params></methodCall>`;

  const response = await send('/xmlrpc.php', { method: 'POST', headers: { 'content-type': 'text/xml' }, body });
  if (!response.includes('<params>')) throw new Error(response.replace(/\s+/g, ' '));
  return response;
}

export const blog: Application = {
  name: 'blog',
  namespace: 'web',
  setUp: (send) => {
    const owner = { user_name: 'owner', admin_email: 'owner@example.test', admin_password: password, admin_password2: password };
    const body = new URLSearchParams({ weblog_title: 'Blog', blog_public: '0', ...owner }).toString();
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    return send('/wp-admin/install.php?step=2', { method: 'POST', headers, body, timeoutMs: 120_000 });
  },
  use: (send, number) => xmlRpc(send, 'wp.newPost', { post_title: `post-${number}-` }),
  numbers: async (send) => {
    const posts = await xmlRpc(send, 'wp.getPosts', { number: '100000' });
    return [...posts.matchAll(/post-(\d+)-/g)].map(([, number]) => Number(number));
  },
};

/** Throws unless a PromQL query has a result. */
async function query(send: Send, text: string): Promise<void> {
  const { data } = JSON.parse(await send(`/api/v1/query?query=${encodeURIComponent(text)}`));
  if (data.result.length === 0) throw new Error(`no result for ${text}`);
}

const monitoring: Application = {
  name: 'monitoring',
  namespace: 'monitoring',
  setUp: async (send) => {
    await query(send, 'count(min by (job) (up) == 1) == 4');
    await query(send, 'redis_up == 1');
    await query(send, 'count(node_memory_MemTotal_bytes) == 3');
    await query(send, 'rate(container_cpu_usage_seconds_total{container="postgres"}[1m]) > 0');
  },
  use: (send) => query(send, 'max_over_time(container_memory_working_set_bytes{container="postgres"}[1h]) > 1e6'),
};

export const applications: readonly Application[] = [storefront, shop, blog, files, notes, monitoring];

/** What its owner types to deploy a version. */
export function deployCommand({ name, namespace, composePort }: Application, version: string): string {
  if (composePort) return `cd "$FILES/${name}"; VERSION=${version} kontiki compose up -n ${namespace}`;
  return `helm upgrade --install ${name} "$FILES/charts/${name}" -n ${namespace} --set version=${version} --wait`;
}

export function applicationOf(object: { namespace?: string; name: string }): Application | undefined {
  return applications.find(({ name, namespace }) => namespace === object.namespace && object.name.split('-').includes(name));
}
