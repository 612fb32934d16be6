/** An editable YAML view of an object. A server-side dry run previews each change. */
import { useEffect, useMemo, useState } from 'preact/hooks';
import { request, yamlAccepted } from '../client/call.ts';
import { discardDraft, draftHere, setDraft, settleDraft } from '../client/draft.ts';
import { type EditPreview, previewEdit } from '../client/edit.ts';
import { Outdated } from '../client/guarded-write.ts';
import { type Kind, nameOf, pathOf } from '../client/kinds.ts';
import type { KubeObject } from '../client/live.ts';
import { withoutServerFields } from '../client/object-text.ts';
import { usePermissions } from '../client/permissions.ts';
import { commit, type Place } from '../client/previewed-write.ts';
import { usePreview } from '../client/previewing.ts';
import { changedLines } from '../parts/changed-lines.ts';
import { Difference } from '../parts/difference.tsx';
import { useSecretMask } from '../parts/secret-mask.tsx';

/** managedFields are only noise here. */
const withoutManagers = (text: string) => text.replace(/^ {2}managedFields:\n(?: {2,}[- ].*\n)*/m, '');

export function Yaml({ kind, object }: { kind: Kind; object: KubeObject }) {
  const { namespace, name, resourceVersion } = object.metadata;
  const path = pathOf(kind, namespace, name);
  const hasStatus = kind.subresources.includes('status');
  const may = usePermissions(namespace);
  const { mask, toggle } = useSecretMask(nameOf(kind) === 'secrets', path);
  const [stored, setStored] = useState('');
  const drafted = draftHere()?.base;
  /** The text from which the edit began. The editor stays open if the user undoes all changes, which ends the draft. */
  const [base, setBase] = useState(drafted);
  useEffect(() => setBase((opened) => drafted ?? opened), [drafted]);
  const [message, setMessage] = useState('');
  useEffect(() => {
    if (base !== undefined) return;
    const end = new AbortController();
    request(path, { accept: yamlAccepted, signal: end.signal })
      .then(async (response) => setStored(withoutManagers(await response.text())))
      .catch((error: Error) => end.signal.aborted || setMessage(error.message));
    return () => end.abort();
  }, [path, resourceVersion, base]);

  if (base !== undefined) {
    const close = (outcome: string) => {
      setStored('');
      setBase(undefined);
      setMessage(outcome);
    };
    return <Editor place={{ path, hasStatus }} name={name} base={base} onClose={close} />;
  }
  return (
    <>
      {toggle}{' '}
      {may('update', kind, { name }) && (
        <button type="button" disabled={stored === ''} onClick={() => setBase(withoutServerFields(stored, hasStatus))}>
          {mask ? 'Show values and edit' : 'Edit'}
        </button>
      )}
      <p role="status">{message}</p>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: whoever has only a keyboard scrolls it */}
      <pre class="yaml" tabIndex={0}>
        {mask ? mask(stored) : stored}
      </pre>
    </>
  );
}

interface EditorProps {
  place: Place;
  name: string;
  base: string;
  onClose(outcome: string): void;
}

function Editor({ place, name, base, onClose }: EditorProps) {
  const text = draftHere()?.text ?? base;
  const { result: preview, failure, isBusy, run } = usePreview<EditPreview & { isRenewed?: true }>(text);
  const lines = useMemo(() => preview && changedLines(preview.write.before, preview.after), [preview]);
  const [isSaving, setSaving] = useState(false);
  const save = async ({ write }: EditPreview) => {
    setSaving(true);
    try {
      await commit(write);
    } catch (error) {
      if (!(error instanceof Outdated)) throw error;
      return { ...(await previewEdit(place, base, text)), isRenewed: true as const };
    } finally {
      setSaving(false);
    }
    settleDraft(text);
    onClose('Saved.');
    return undefined;
  };
  return (
    <>
      <textarea
        class="yaml"
        aria-label={`YAML of ${name}`}
        spellcheck={false}
        autocapitalize="off"
        readOnly={isSaving}
        value={text}
        onInput={(event) => setDraft(event.currentTarget.value, base)}
      />
      {/* No button takes another's place, so a double click never saves an unread diff. */}
      <p class="actions">
        <button type="button" disabled={isBusy || text === base} onClick={() => void run(() => previewEdit(place, base, text))}>
          Preview changes
        </button>
        <button type="button" disabled={isSaving} onClick={() => discardDraft() && onClose('')}>
          Stop editing
        </button>
        <span role="status">{isBusy && 'Working …'}</span>
      </p>
      {failure && (
        <p role="alert" class="mistakes">
          {failure}
        </p>
      )}
      {preview?.isRenewed && <p role="alert">Not saved: the object has changed since the preview. Review the new diff.</p>}
      {preview && <Conflicts fields={preview.conflicts} />}
      {lines && <Difference lines={lines} />}
      {preview && preview.after !== preview.write.before && (
        <p>
          <button type="button" class="primary" disabled={isBusy} onClick={() => void run(() => save(preview))}>
            {preview.conflicts.length > 0 ? 'Overwrite and save' : 'Save'}
          </button>
        </p>
      )}
    </>
  );
}

function Conflicts({ fields }: { fields: readonly string[] }) {
  if (fields.length === 0) return null;
  return (
    <div role="alert" class="mistakes">
      Conflict: somebody else has also changed these fields. To keep their value, copy it from the diff into your text.
      <ul>
        {fields.map((field) => (
          <li key={field}>
            <code>{field}</code>
          </li>
        ))}
      </ul>
    </div>
  );
}

/** The edit of an object that is gone, so that it can be copied. */
export function OrphanedDraft() {
  const text = draftHere()?.text;
  if (text === undefined) return null;
  return (
    <>
      <p role="alert">It was deleted while you edited it. To create it again, copy your text into Apply YAML.</p>
      <textarea class="yaml" aria-label="Your unsaved text" readOnly value={text} />
    </>
  );
}
