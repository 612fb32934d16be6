/** YAML that a user pastes or edits in the dashboard. The API parses it, so that it means the same as in a file. */

/** POST, with the text as the body. Reads and changes nothing in the cluster. */
export const parseManifestsPath = '/kontiki/parse-manifests';
/** POST, with an `Edit`. Reads and changes nothing in the cluster. */
export const mergeEditPath = '/kontiki/merge-edit';

export interface PastedObject {
  apiVersion: string;
  kind: string;
  namespace?: string;
  name: string;
  /** The whole object. It stays text, since a browser would round large integers. */
  json: string;
  line: number;
  /** See field-lines.ts. */
  fieldLines: number[];
}

export interface PastedObjects {
  /** In the order in which to apply them. */
  items: PastedObject[];
}

/** One object, as YAML. */
export interface Edit {
  text: string;
  /** If the object has changed during the edit: what it was at the start, and what it is now. */
  meanwhile?: { base: string; live: string };
}

export interface MergedEdit {
  edited: PastedObject;
  /** The object to write: the edit, with the other changes. */
  json: string;
  /** The fields that both sides have changed. They have the edit's value. */
  conflicts: string[];
}
