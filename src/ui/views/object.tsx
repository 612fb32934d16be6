/** An object's page: status, related objects, logs, events, YAML and actions. */

import { useEffect } from 'preact/hooks';
import { whyCodec } from '../../machinery/codecs.ts';
import { adviceLines, type Remedy } from '../../machinery/diagnosis/advice.ts';
import type { IngressCertificate } from '../../machinery/diagnosis/ingress-certificate.ts';
import type { DataObject } from '../../machinery/objects/data-reports.ts';
import { type Kind, kindNamed, kindOfObject, nameOf, pathOf } from '../client/kinds.ts';
import { type KubeObject, useObjects } from '../client/live.ts';
import { type PodSpec, type PodStatus, podSpecOf } from '../client/pod-spec.ts';
import { usePolled } from '../client/polling.ts';
import { resourceTexts } from '../parts/container-text.ts';
import { Fact, Reference } from '../parts/facts.tsx';
import { imagesOf } from '../parts/images.ts';
import { Ago } from '../parts/times.tsx';
import { UsageCurves } from '../parts/usage.tsx';
import { Verbatim } from '../parts/verbatim.tsx';
import { go, linkTo, parameter } from '../router.ts';
import { Actions } from './actions.tsx';
import { Certificates } from './certificates.tsx';
import { Containers } from './containers.tsx';
import { Data } from './data.tsx';
import { RecentEvents } from './events.tsx';
import { History } from './history.tsx';
import { Ingress } from './ingress.tsx';
import { LogSearch } from './log-search.tsx';
import { CronJobLogs, Logs } from './logs.tsx';
import { PodVolumes } from './pod-volumes.tsx';
import { CronJobPods, Pods } from './pods.tsx';
import { hasRetainedLogs, RetainedLogs, subjectOf } from './retained-logs.tsx';
import { UsedBy } from './used-by.tsx';
import { Volume } from './volume.tsx';
import { OrphanedDraft, Yaml } from './yaml.tsx';

interface Why {
  state: string;
  label: string;
  why: string[];
  fixes: string[];
  remedies?: Remedy[];
  decisions: { atMs: number; text: string }[];
  certificates?: IngressCertificate[];
}

const pollIntervalMs = 3_000;
const objectPollMs = 10_000;
/** The kinds that `kontiki why` explains. */
const explained = new Set(
  'pods deployments.apps replicasets.apps replicationcontrollers statefulsets.apps daemonsets.apps jobs.batch cronjobs.batch horizontalpodautoscalers.autoscaling poddisruptionbudgets.policy persistentvolumeclaims services ingresses.networking.k8s.io nodes'.split(
    ' ',
  ),
);

/** A role may allow reading an object, but not watching it. It is then polled. */
function useObject(kind: Kind | undefined, namespace: string | undefined, name: string) {
  const path = kind && `${pathOf(kind, namespace)}?fieldSelector=${encodeURIComponent(`metadata.name=${name}`)}`;
  const { items, failure, isForbidden, loading } = useObjects(path);
  const polled = usePolled<KubeObject>(kind && isForbidden ? pathOf(kind, namespace, name) : undefined, objectPollMs);
  if (!isForbidden) return { object: items[0], failure, loading };
  return { object: polled.result, failure: polled.failure, loading: !polled.result && !polled.failure };
}

export function ObjectPage({ kindName, namespace, name }: { kindName: string; namespace: string | undefined; name: string }) {
  const kind = kindNamed(kindName);
  const { object, failure, loading } = useObject(kind, namespace, name);
  const isGone = !object && !failure && !loading;
  useEffect(() => {
    // The delete button is gone too, so keyboard focus would reset to the top of the page.
    if (isGone && document.activeElement === document.body) document.getElementById('main')?.focus();
  }, [isGone]);
  if (!kind) return <p role="alert">This cluster has no resource type “{kindName}”.</p>;
  const data = dataObjectOf(kind, namespace, name);
  return (
    <>
      <h1>
        {name}{' '}
        <small>
          <a href={linkTo([nameOf(kind)], namespace ? { namespace } : {})}>{kind.kind}</a>
          {namespace && ` in ${namespace}`}
        </small>
      </h1>
      {failure && <p role="alert">{failure}</p>}
      {!object && !failure && <p role="status">{loading ? 'Loading …' : 'Not found.'}</p>}
      {isGone && <OrphanedDraft />}
      {data && !object && !loading && <UsedBy of={data} />}
      {isGone && hasRetainedLogs(kind) && <LogSearch namespace={namespace ?? ''} of={[subjectOf(kind, name)]} />}
      {isGone && hasRetainedLogs(kind) && <RetainedLogs kind={kind} namespace={namespace ?? ''} name={name} />}
      {isGone && <History of={{ kindName: nameOf(kind), namespace, name }} version={undefined} />}
      {object && <Known kind={kind} object={object} />}
    </>
  );
}

function Known({ kind, object }: { kind: Kind; object: KubeObject }) {
  const { metadata } = object;
  const selector = selectorOf(kind, object);
  const hasLog = kind.resource === 'pods' || selector !== undefined;
  const views = ['State', ...(hasLog || hasRetainedLogs(kind) ? ['Log'] : []), 'History', 'YAML'];
  const view = parameter('view') || 'State';
  const here = [nameOf(kind), ...(metadata.namespace ? [metadata.namespace] : []), metadata.name];
  return (
    <>
      <Actions kind={kind} object={object} />
      <div class="tabs" role="tablist">
        {views.map((name) => (
          <button
            key={name}
            type="button"
            role="tab"
            aria-selected={name === view}
            onClick={() => go(linkTo(here, { view: name === 'State' ? undefined : name }), { replace: true })}
          >
            {name}
          </button>
        ))}
      </div>
      <div role="tabpanel" aria-label={view}>
        {view === 'State' && <StateView kind={kind} object={object} selector={selector} />}
        {view === 'Log' && hasLog && (
          <Logs
            namespace={metadata.namespace ?? ''}
            of={hasRetainedLogs(kind) ? subjectOf(kind, metadata.name) : undefined}
            {...(selector ? { selector } : { pod: metadata.name })}
          />
        )}
        {view === 'Log' && nameOf(kind) === 'cronjobs.batch' && <CronJobLogs cronJob={object} />}
        {view === 'Log' && hasRetainedLogs(kind) && (
          <RetainedLogs kind={kind} namespace={metadata.namespace ?? ''} name={metadata.name} />
        )}
        {view === 'History' && (
          <History
            of={{ kindName: nameOf(kind), namespace: metadata.namespace, name: metadata.name }}
            version={metadata.resourceVersion}
          />
        )}
        {view === 'YAML' && <Yaml kind={kind} object={object} />}
      </div>
    </>
  );
}

function StateView({ kind, object, selector }: { kind: Kind; object: KubeObject; selector: string | undefined }) {
  const { metadata } = object;
  const { namespace, name, labels = {}, ownerReferences = [] } = metadata;
  const podSpec = podSpecOf(nameOf(kind), object.spec);
  const data = dataObjectOf(kind, namespace, name);
  const { type, immutable } = object as { type?: string; immutable?: boolean };
  const query = new URLSearchParams({ of: `${nameOf(kind)}/${name}`, ...(namespace && { namespace }) });
  const { result, failure } = usePolled<Why>(
    explained.has(nameOf(kind)) ? `/kontiki/why?${query}` : undefined,
    pollIntervalMs,
    whyCodec,
  );
  return (
    <>
      {failure && <p role="alert">{failure}</p>}
      {nameOf(kind) === 'persistentvolumeclaims' && <Volume namespace={namespace} name={name} />}
      {result && (
        <section aria-label="Why" class="why">
          <p>
            <strong>{result.label}</strong>
          </p>
          <ul>
            {result.why.map((reason) => (
              <li key={reason}>
                <Verbatim text={reason} />
              </li>
            ))}
          </ul>
          {result.fixes.length > 0 && <p class="fix">{adviceLines(result).join('\n')}</p>}
        </section>
      )}
      {nameOf(kind) === 'ingresses.networking.k8s.io' && <Ingress ingress={object} certificates={result?.certificates} />}
      <dl class="facts">
        <dt>Created</dt>
        <dd>
          <Ago at={metadata.creationTimestamp} />
        </dd>
        {!podSpec && <Fact name="Images">{imagesOf(object.spec)}</Fact>}
        {podSpec && <PodFacts spec={podSpec} status={object.status} namespace={namespace ?? ''} />}
        {data && <Fact name="Type">{type && <Verbatim text={type} />}</Fact>}
        {data && <Fact name="Immutable">{immutable && 'yes'}</Fact>}
        {ownerReferences.length > 0 && <dt>Owned by</dt>}
        {ownerReferences.map((owner) => {
          const found = kindOfObject(owner.apiVersion, owner.kind);
          const link = found && linkTo([nameOf(found), ...(found.namespaced && namespace ? [namespace] : []), owner.name]);
          return (
            <dd key={owner.uid}>{link ? <a href={link}>{`${owner.kind} ${owner.name}`}</a> : `${owner.kind} ${owner.name}`}</dd>
          );
        })}
        {Object.keys(labels).length > 0 && <dt>Labels</dt>}
        {Object.entries(labels).map(([key, value]) => (
          <dd key={key}>
            <a href={linkTo(['search'], { q: `${key}=${value}` })}>
              {key}={value}
            </a>
          </dd>
        ))}
      </dl>
      {selector !== undefined && (
        <Pods
          namespace={namespace}
          selector={`labelSelector=${encodeURIComponent(selector)}`}
          withContainers={podSpec !== undefined}
        />
      )}
      {nameOf(kind) === 'cronjobs.batch' && <CronJobPods cronJob={object} />}
      {kind.resource === 'nodes' && <Pods selector={`fieldSelector=${encodeURIComponent(`spec.nodeName=${name}`)}`} />}
      {podSpec && <Containers owner={object} spec={podSpec} />}
      {podSpec && <PodVolumes owner={object} spec={podSpec} />}
      {data && <Certificates of={data} version={metadata.resourceVersion} />}
      {data && <Data kind={kind} object={object} />}
      {data && <UsedBy of={data} />}
      {usageOf[kind.resource] && <UsageCurves of={usageOf[kind.resource] as 'pods'} namespace={namespace} name={name} />}
      <RecentEvents namespace={namespace} of={{ kind: kind.kind, name }} />
    </>
  );
}

const usageOf: Record<string, string> = { pods: 'pods', nodes: 'nodes', persistentvolumeclaims: 'volumes' };

function PodFacts({ spec, status, namespace }: { spec: PodSpec; status: PodStatus | undefined; namespace: string }) {
  const { nodeName, serviceAccountName = 'default', imagePullSecrets = [] } = spec;
  return (
    <>
      <Fact name="Node">{nodeName && <a href={linkTo(['nodes', nodeName])}>{nodeName}</a>}</Fact>
      <Fact name="IP addresses">{status?.podIPs?.map(({ ip }) => ip)}</Fact>
      <Fact name="QoS class">{status?.qosClass}</Fact>
      <Fact name="Pod resources">{resourceTexts(spec.resources)}</Fact>
      <Fact name="ServiceAccount">
        <a href={linkTo(['serviceaccounts', namespace, serviceAccountName])}>{serviceAccountName}</a>
      </Fact>
      <Fact name="Pull secrets">
        {imagePullSecrets.map(({ name }) => name && <Reference key={name} kind="Secret" namespace={namespace} name={name} />)}
      </Fact>
    </>
  );
}

function dataObjectOf(kind: Kind, namespace: string | undefined, name: string): DataObject | undefined {
  const resource = nameOf(kind);
  return namespace && (resource === 'configmaps' || resource === 'secrets') ? { resource, namespace, name } : undefined;
}

interface LabelSelector {
  matchLabels?: Record<string, string>;
  matchExpressions?: { key: string; operator: string; values?: string[] }[];
}

/** The label selector of the object's pods, as text; undefined if it has none. */
export function selectorOf({ resource }: Kind, { spec }: KubeObject): string | undefined {
  const selector = spec?.selector as (LabelSelector & Record<string, unknown>) | undefined;
  if (!selector) return undefined;
  // Services and ReplicationControllers have plain label maps. Similar selectors, such as those of PVCs, are not for pods.
  if (resource === 'services' || resource === 'replicationcontrollers') return pairs(selector as Record<string, string>);
  if (!['deployments', 'replicasets', 'statefulsets', 'daemonsets', 'jobs', 'poddisruptionbudgets'].includes(resource))
    return undefined;
  const expressions = (selector.matchExpressions ?? []).map(({ key, operator, values = [] }) => {
    if (operator === 'Exists') return key;
    if (operator === 'DoesNotExist') return `!${key}`;
    return `${key} ${operator === 'In' ? 'in' : 'notin'} (${values.join(',')})`;
  });
  return [pairs(selector.matchLabels ?? {}), ...expressions].filter(Boolean).join(',');
}

const pairs = (labels: Record<string, string>) =>
  Object.entries(labels)
    .map((pair) => pair.join('='))
    .join(',');
