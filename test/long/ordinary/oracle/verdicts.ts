/** What Kontiki says about the cluster: `why` on every object, `why cluster`, and `doctor` on every node. */
import { Agent } from 'node:https';
import type { Finding } from '../../../../src/doctor/finding.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import type { ExplainedProblem } from '../../../../src/why/cluster.ts';
import type { Explanation } from '../../../../src/why/explanation.ts';
import { applicationOf } from '../applications.ts';
import type { Cluster } from '../cluster.ts';
import { HttpError } from '../http.ts';
import type { Notification } from '../lan.ts';
import type { Server } from '../server.ts';
import type { User } from '../user.ts';
import type { Verdict } from './comparison.ts';

/** The API group of each resource that `why` explains, and the values of `state` that mean no failure. */
const resources: Record<string, [path: string, goodState: RegExp]> = {
  nodes: ['api/v1', /^ready$/],
  namespaces: ['api/v1', /^in use$/],
  pods: ['api/v1', /^(running and ready|Succeeded)$/],
  services: ['api/v1', /^(working$|working, \d|the address of )/],
  persistentvolumeclaims: ['api/v1', /^Bound$/],
  deployments: ['apis/apps/v1', /^complete/],
  replicasets: ['apis/apps/v1', /^(complete|scaled to)/],
  statefulsets: ['apis/apps/v1', /^complete/],
  daemonsets: ['apis/apps/v1', /^complete/],
  jobs: ['apis/batch/v1', /^(complete|running)$/],
  cronjobs: ['apis/batch/v1', /^(waiting|running)$/],
  horizontalpodautoscalers: ['apis/autoscaling/v2', /^Deployment /],
  poddisruptionbudgets: ['apis/policy/v1', /^\d+ pods? may be evicted/],
  ingresses: ['apis/networking.k8s.io/v1', /^served$/],
};

interface Named {
  namespace?: string;
  name: string;
}

const subjectOf = (resource: string, object: Named) =>
  resource === 'nodes' ? object.name : (applicationOf(object)?.name ?? 'cluster');
const codesOf = ({ causes = [] }: Explanation) => [...new Set(causes.map(({ code }) => code))];

/** No client can tell whether such a pod works. Its owner has a verdict. */
const isPassing = ({ metadata, status }: Pod) =>
  metadata.deletionTimestamp || (metadata.labels?.['job-name'] && status?.phase !== 'Succeeded');

export async function readVerdicts(cluster: Cluster): Promise<Verdict[]> {
  const views = await Promise.all([explainAll(cluster), listProblems(cluster), ...cluster.liveServers.map(doctor)]);
  return views.flat();
}

async function explainAll(cluster: Cluster): Promise<Verdict[]> {
  const verdicts: Verdict[] = [];
  const agent = new Agent({ keepAlive: true });
  for (const [resource, [path]] of Object.entries(resources)) {
    const { items } = await cluster.admin.get<{ items: Pod[] }>(`/${path}/${resource}`, agent);
    for (const { metadata } of items.filter((one) => resource !== 'pods' || !isPassing(one)))
      verdicts.push(...(await explain(cluster.ownerOf(metadata.namespace ?? ''), resource, metadata, agent)));
  }
  agent.destroy();
  return verdicts;
}

/** An object that has been deleted since the list has no verdict. */
async function explain(owner: User, resource: string, object: Named, agent: Agent): Promise<Verdict[]> {
  const { namespace = 'default', name } = object;
  const response = await owner
    .get<Explanation>(`/kontiki/why?of=${resource}/${name}&namespace=${namespace}`, agent)
    .catch((error) => (error instanceof HttpError && error.status === 404 ? undefined : Promise.reject(error)));
  if (!response || response.state === 'gone') return [];

  const { state, health, why } = response;
  const codes = codesOf(response);
  const isGood = resources[resource]![1].test(state) && codes.length === 0;
  const says = !isGood ? 'broken' : health === 'suspect' ? 'suspect' : 'healthy';
  return [
    { view: 'why', about: `${resource}/${name}`, subject: subjectOf(resource, object), says, state, codes, text: why.join('; ') },
  ];
}

async function listProblems({ admin }: Cluster): Promise<Verdict[]> {
  return JSON.parse(await admin.run('kontiki why cluster -o json')).troubles.map(problemVerdict);
}

function problemVerdict(problem: ExplainedProblem): Verdict {
  const { reason, resource, name, why } = problem;
  const about = `${resource.split('.')[0]}/${name}`;
  const subject = subjectOf(resource, problem);
  return { view: 'problem', about, subject, says: 'broken', state: reason, codes: codesOf(problem), text: why.join('; ') };
}

async function doctor(server: Server): Promise<Verdict[]> {
  const { code, stdout, stderr } = await server.execute('kontiki doctor -o json');
  if (stdout === '') throw new Error(`doctor on ${server.name} exited with ${code}: ${stderr}`);

  return (JSON.parse(stdout) as Finding[]).map(({ about, state, message }) => ({
    view: 'doctor',
    about: `${server.name}: ${about}`,
    subject: 'cluster',
    says: state === 'problem' ? 'broken' : state === 'warning' ? 'suspect' : 'healthy',
    state,
    codes: [about],
    text: message,
  }));
}

/** The label `about` ends with the object: `machine node-2`, `Deployment shop/shop-api`. */
export function alertVerdict({ labels: { alertname = '', about = '' }, annotations }: Notification): Verdict {
  const [name = '', namespace] = about.split(' ').at(-1)!.split('/').reverse();
  const subject = subjectOf(/^node-\d$/.test(name) ? 'nodes' : '', { namespace, name });
  return { view: 'alert', about, subject, says: 'broken', state: alertname, codes: [], text: annotations.summary ?? '' };
}
