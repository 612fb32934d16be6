/** Applies pasted YAML, after a server-side dry run has shown each object's diff. */
import { useMemo, useState } from 'preact/hooks';
import { counted } from '../../machinery/values/words.ts';
import { apply, type Change, isPending, preview } from '../client/apply.ts';
import { draftHere, setDraft, settleDraft } from '../client/draft.ts';
import { readKinds } from '../client/kinds.ts';
import { usePreview } from '../client/previewing.ts';
import { changedLines } from '../parts/changed-lines.ts';
import { Difference } from '../parts/difference.tsx';
import { useSecretMask } from '../parts/secret-mask.tsx';
import { linkTo } from '../router.ts';

const states: Record<Change['state'], { label: string; style: string }> = {
  new: { label: 'will be created', style: 'waiting' },
  changed: { label: 'will change', style: 'waiting' },
  unchanged: { label: 'unchanged', style: 'note' },
  applied: { label: 'applied', style: 'good' },
  refused: { label: 'refused', style: 'bad' },
  deferred: { label: 'deferred', style: 'note' },
};

export function Apply({ namespace = 'default' }: { namespace: string | undefined }) {
  /** The text stays in view when it is applied, and no longer a draft. */
  const [settled, setSettled] = useState('');
  const text = draftHere()?.text ?? settled;
  const { result: changes, failure, isBusy, run } = usePreview<readonly Change[]>(`${namespace}\n${text}`);
  const pending = changes?.filter(isPending) ?? [];
  const mayApply = pending.length > 0 && !changes?.some(({ state }) => state === 'refused');

  const type = (typed: string) => {
    setSettled('');
    setDraft(typed);
  };
  const show = (work: () => Promise<readonly Change[]>) =>
    void run(async () => {
      const results = await work();
      const isDone = results.length > 0 && results.every(({ state }) => state === 'applied' || state === 'unchanged');
      if (isDone) {
        setSettled(text);
        settleDraft(text);
      }
      return results;
    });

  return (
    <>
      <h1>Apply YAML</h1>
      <p class="note">Paste one or more objects. Those without a namespace go into {namespace}.</p>
      <textarea
        class="yaml pasted"
        aria-label="YAML to apply"
        spellcheck={false}
        autocapitalize="off"
        value={text}
        onInput={(event) => type(event.currentTarget.value)}
      />
      <p class="actions">
        <button type="button" disabled={isBusy || text.trim() === ''} onClick={() => show(() => preview(text, namespace))}>
          Preview changes
        </button>
        {changes && mayApply && (
          <button type="button" class="primary" disabled={isBusy} onClick={() => show(() => applied(changes))}>
            Apply {counted(pending.length, 'change')}
          </button>
        )}
        <span role="status">{isBusy ? 'Working …' : changes && summaryOf(changes)}</span>
      </p>
      {failure && <p role="alert">{failure}</p>}
      {changes?.map((change, index) => (
        <ObjectChange key={index} change={change} />
      ))}
    </>
  );
}

async function applied(changes: readonly Change[]): Promise<Change[]> {
  const results = await apply(changes);
  // Links to custom resources need their kinds. The previous list stays when no server responds.
  if (results.some(({ object }) => object.kind === 'CustomResourceDefinition')) await readKinds().catch(() => undefined);
  return results;
}

function summaryOf(changes: readonly Change[]): string {
  const count = (wanted: Change['state']) => changes.filter(({ state }) => state === wanted).length;
  const written = count('applied') > 0 ? `Applied ${counted(count('applied'), 'change')}.` : 'Nothing was written.';

  if (changes.length === 0) return 'The text has no objects.';
  if (count('refused') > 0) return `${written} Refused: ${counted(count('refused'), 'object')}.`;
  if (changes.some(isPending)) return 'This is a dry run. Nothing was written yet.';
  if (count('deferred') > 0) return `${written} Preview again for the remaining ${counted(count('deferred'), 'object')}.`;
  return count('applied') > 0 ? written : 'No changes.';
}

function ObjectChange({ change }: { change: Change }) {
  const { object, namespace, state } = change;
  const { label, style } = states[state];
  const { mask, toggle } = useSecretMask(isPending(change) && change.kindName === 'secrets', `${namespace}/${object.name}`);
  const lines = useMemo(() => isPending(change) && changedLines(change.write.before, change.after, mask), [change, mask]);
  const exists = 'kindName' in change && state !== 'new' && state !== 'refused';
  const link = exists && linkTo([change.kindName, ...(namespace ? [namespace] : []), object.name]);

  return (
    <section aria-label={`${object.kind} ${namespace ? `${namespace}/` : ''}${object.name}`} class="change">
      <h2>
        {link ? <a href={link}>{object.name}</a> : object.name}{' '}
        <small>
          {object.kind}
          {namespace && ` in ${namespace}`}
        </small>{' '}
        <span class={style}>{label}</span>
      </h2>
      {'why' in change && <p class={`${style} mistakes`}>{change.why}</p>}
      {toggle}
      {lines && <Difference lines={lines} />}
    </section>
  );
}
