/** The volumes of a pod or a workload, which is their `owner`, with links to their sources. */
import { Fragment } from 'preact';
import { claimsOf } from '../../machinery/volumes/set-claims.ts';
import { kindNamed, pathOf } from '../client/kinds.ts';
import { type KubeObject, useTable } from '../client/live.ts';
import type { PodSpec, Volume } from '../client/pod-spec.ts';
import { Fact, Reference } from '../parts/facts.tsx';
import { Verbatim } from '../parts/verbatim.tsx';

/** A StatefulSet's further PVCs of a template are only counted. */
const claimsMax = 10;

const claimTemplatesOf = ({ spec }: KubeObject): string[] =>
  ((spec?.volumeClaimTemplates ?? []) as KubeObject[]).map(({ metadata }) => metadata.name);

export function PodVolumes({ owner, spec }: { owner: KubeObject; spec: PodSpec }) {
  const { namespace = '' } = owner.metadata;
  const templates = claimTemplatesOf(owner);
  const names = [...new Set([...templates, ...(spec.volumes ?? []).map(({ name }) => name)])];
  const kind = kindNamed('persistentvolumeclaims');
  const { rows, failure } = useTable(kind && templates.length > 0 ? pathOf(kind, namespace) : undefined);
  if (names.length === 0) return null;

  const claimNames = rows.map(({ object }) => object.metadata.name);
  return (
    <section aria-label="Volumes">
      <h2>Volumes</h2>
      {failure && <p role="alert">{failure}</p>}
      <dl class="facts">
        {names.map((name) => {
          const volumeClaimTemplates = templates.includes(name) ? [{ metadata: { name } }] : [];
          const claims = claimsOf({ ...owner, spec: { volumeClaimTemplates } }, claimNames);
          return (
            <Fact key={name} name={name}>
              <VolumeSource owner={owner} spec={spec} name={name} />
              {claims.slice(0, claimsMax).map((claim) => (
                <Reference key={claim} kind="PVC" namespace={namespace} name={claim} />
              ))}
              {claims.length > claimsMax && `and ${claims.length - claimsMax} more`}
            </Fact>
          );
        })}
      </dl>
    </section>
  );
}

export function VolumeSource({ owner, spec, name }: { owner: KubeObject; spec: PodSpec; name: string }) {
  // A StatefulSet's template replaces a volume of the same name.
  if (claimTemplatesOf(owner).includes(name)) return <>PVC template {name}</>;

  const { namespace = '' } = owner.metadata;
  const volume = spec.volumes?.find((one) => one.name === name);
  if (!volume) return <>volume {name}</>;

  const { configMap, secret, persistentVolumeClaim: claim, ephemeral, projected, csi } = volume;
  if (configMap) return <Reference kind="ConfigMap" namespace={namespace} {...configMap} />;
  if (secret) return <Reference kind="Secret" namespace={namespace} name={secret.secretName} optional={secret.optional} />;
  if (claim) return <Reference kind="PVC" namespace={namespace} name={claim.claimName} />;
  if (ephemeral && owner.kind === 'Pod')
    return <Reference kind="PVC" namespace={namespace} name={`${owner.metadata.name}-${name}`} />;

  const sources = projected?.sources ?? (csi?.nodePublishSecretRef ? [{ secret: csi.nodePublishSecretRef }] : []);
  return (
    <>
      <Verbatim text={sourceText(volume)} />
      {sources.map((source, index) => (
        <Fragment key={index}>
          {index === 0 ? ': ' : ', '}
          {source.configMap && <Reference kind="ConfigMap" namespace={namespace} {...source.configMap} />}
          {source.secret && <Reference kind="Secret" namespace={namespace} {...source.secret} />}
          {!source.configMap && !source.secret && Object.keys(source).join()}
        </Fragment>
      ))}
    </>
  );
}

/** The name of the source's field, and what identifies it. */
function sourceText({ name: _, ...source }: Volume): string {
  const { emptyDir, hostPath, nfs, image, csi } = source;
  const details = [
    hostPath?.path,
    nfs && `${nfs.server}:${nfs.path}`,
    image?.reference,
    csi?.driver,
    emptyDir?.medium && `in ${emptyDir.medium}`,
    emptyDir?.sizeLimit && `up to ${emptyDir.sizeLimit}`,
  ];
  return [...Object.keys(source), ...details].filter(Boolean).join(' ');
}
