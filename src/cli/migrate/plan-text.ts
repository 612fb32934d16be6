/** Formats the plan of an import. What needs attention comes last, next to the question. Pure. */
import { skipTexts } from '../../history/client/restore-text.ts';
import { linesText } from '../../lib/text/printable.ts';
import { formatBytes } from '../../machinery/values/quantity.ts';
import { creationsOf, type Plan, type Remark } from '../../migrate-engine/plan-types.ts';
import type { Omission } from '../../migrate-engine/selection.ts';

const omissionTexts: Record<Omission, string> = {
  ...skipTexts,
  system: "part of the source's control plane or nodes",
  replaced: "replaced by Kontiki's built-ins",
  'add-on': 'storage systems, load balancers and Ingress controllers that built-ins replace; see --keep-add-on',
  unserved: 'of a kind or version that this cluster does not serve',
  unclaimed: 'volumes without a PVC, whose data stays in the source',
  snapshot: 'volume snapshots',
  excluded: 'left out with --except',
  kept: 'this cluster keeps its own, different object',
  identical: 'already in this cluster',
};

/** There are hundreds of these, and the applications need none. */
const routine: readonly Omission[] = ['system', 'generated', 'identical', 'add-on'];
/** Longer lists of routine objects are only counted. */
const namedMax = 20;

/** The output of `-o json`. It has no content of objects. */
export function planSummary(plan: Plan) {
  const { steps, volumes, addresses, commands, omitted, warnings, problems } = plan;
  return {
    create: creationsOf(plan).map(({ title }) => title),
    imported: steps.filter(({ present }) => present).map(({ title }) => title),
    volumes: volumes.map(({ source, node, bytes, storageClass }) => ({
      object: source.claim,
      from: source.node,
      to: node,
      bytes,
      class: storageClass.metadata.name,
    })),
    addresses,
    commands,
    omitted,
    warnings,
    problems,
  };
}

export function planText(plan: Plan, isFull: boolean): string {
  const { create, imported, volumes, addresses, commands, omitted, warnings, problems } = planSummary(plan);
  const shortened = (titles: string[]) => (isFull || titles.length <= namedMax ? titles : [countedTypes(titles)]);
  const copies = volumes.map(
    ({ object, to, bytes, class: name }) => `${object}: to ${to}, as ${name}, size limit ${formatBytes(bytes)}`,
  );
  const kept = addresses.map((one) => `${one.object}: ${one.addresses.join(', ')}`);
  const omissions = [...Map.groupBy(omitted, ({ reason }) => reason)].map(([reason, group]) => {
    const titles = group.map(({ object }) => object);
    return section(`Not imported (${omissionTexts[reason]})`, routine.includes(reason) ? shortened(titles) : titles);
  });

  return [
    section('Imported earlier', shortened(imported)),
    section('To create', shortened(create)),
    section('Volumes to copy', copies),
    section('Addresses to keep', kept),
    ...omissions,
    section('Warnings', warnings.map(remarkText)),
    section('To run before the import, once the source no longer responds on these addresses', commands),
    section('Problems', problems.map(remarkText)),
  ].join('');
}

const remarkText = ({ object, message }: Remark): string => `${object}: ${message}`;

const section = (heading: string, lines: readonly string[]): string =>
  lines.length === 0 ? '' : linesText([`${heading}:`, ...lines.map((line) => `  ${line}`)]);

function countedTypes(titles: readonly string[]): string {
  const byType = Map.groupBy(titles, (title) => title.split('/').at(-2)?.split('.')[0]);
  return `${[...byType].map(([type, group]) => `${group.length} ${type}`).join(', ')} (--full lists them)`;
}
