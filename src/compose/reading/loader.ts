/** Loads and merges Compose files, resolving `include`, `extends` and the variables of `.env`. */
import { dirname, relative, resolve } from 'node:path';
import { ComposeError } from '../errors.ts';
import { type ReportNote, requiredFile, type SourceLocation, type Sources } from '../sources.ts';
import { type Fields, fieldsOf, isFields, isList, itemsOf, longFormOf, stringOf, type Value, wordOf } from '../value.ts';
import { composeFile } from './compose-file.ts';
import { readEnvFile } from './env-file.ts';
import type { Variables } from './interpolation.ts';
import { mergedFiles, mergedServices, withoutDuplicates, withoutResets } from './merging.ts';

export const sections = ['services', 'volumes', 'networks', 'secrets', 'configs'] as const;
/** Nesting limit for `include` and `extends`; deeper nesting is probably a cycle. */
const depthMax = 20;

export class Loader {
  readonly #root: string;
  readonly #sources: Sources;
  readonly #report: ReportNote;

  /** Messages show paths relative to `root`. */
  constructor(root: string, sources: Sources, report: ReportNote) {
    this.#root = root;
    this.#sources = sources;
    this.#report = report;
  }

  shown(path: string): string {
    return relative(this.#root, path) || path;
  }

  /** `before` overrides the files, and later files override earlier ones. Defaults to the `.env` in `dir`, if any. */
  variables(dir: string, paths: readonly string[] | undefined, before: Variables): Variables {
    const found = new Map<string, string>();
    const variables: Variables = (name) => before(name) ?? found.get(name);
    const usual = [resolve(dir, '.env')].filter((path) => this.#sources.find(path)?.kind === 'file');
    for (const path of paths ?? usual) {
      if (path === '/dev/null') continue;
      const file = this.shown(path);
      readEnvFile({ file, dir, bytes: requiredFile(this.#sources, path, { file }), variables, report: this.#report }, found);
    }
    return variables;
  }

  /** The last top-level `name`. It is read first, since the other values may refer to it. */
  name(paths: readonly string[], variables: Variables): Value | undefined {
    const names = paths.flatMap((path) => this.#documents(path, this.#root, variables, 'name'));
    return names.map(({ fields }) => fields.get('name')).findLast((name) => wordOf(name) !== undefined);
  }

  /** Relative paths in the files resolve against `dir`. */
  load(paths: readonly string[], dir: string, variables: Variables, depth = 0): ReadonlyMap<string, Value> {
    if (depth > depthMax) throw new ComposeError({ file: this.shown(paths[0]!) }, 'include cycle: the file includes itself');
    const documents = paths.flatMap((path) => this.#documents(path, dir, variables));
    const complete = documents.map((document): Value => {
      const included = itemsOf(document.fields.get('include')).map((item) => this.#included(item, variables, depth));
      const whole = [...included, document].reduce<Value>(mergedFiles, { location: document.location, fields: new Map() });
      const services = fieldsOf(fieldsOf(whole).get('services'));
      return withServices(whole, (value, name) =>
        isFields(value) ? this.#extended(name, services, variables, value.location, depth) : value,
      );
    });
    return fieldsOf(
      withServices(withoutResets(complete.reduce(mergedFiles)), (value, name) => {
        if (!isFields(value)) throw new ComposeError(value.location, `the service ${name} is empty`);
        return withoutDuplicates(value);
      }),
    );
  }

  #documents(path: string, dir: string, variables: Variables, only?: string, from?: SourceLocation): Fields[] {
    const file = this.shown(path);
    return composeFile(requiredFile(this.#sources, path, from ?? { file }), { file, dir, variables, report: this.#report }, only);
  }

  #included(item: Value, outer: Variables, depth: number): Value {
    const { location } = item;
    const of = longFormOf(item, 'path');
    const pathsOf = (key: string) => itemsOf(of.get(key)).map((path) => resolve(location.dir, stringOf(path)));
    const [paths, envFiles] = [pathsOf('path'), pathsOf('env_file')];
    if (paths.length === 0) throw new ComposeError(location, 'include requires a path');
    const dir = resolve(location.dir, wordOf(of.get('project_directory')) ?? dirname(paths[0]!));
    const variables = this.variables(dir, envFiles.length > 0 ? envFiles : undefined, outer);
    const found = this.load(paths, dir, variables, depth + 1);
    const fields = new Map([...found].filter(([key]) => sections.some((section) => section === key)));
    return withServices({ location, fields }, (service) => withInherited(service, variables));
  }

  #extended(
    name: string,
    services: ReadonlyMap<string, Value>,
    variables: Variables,
    from: SourceLocation,
    depth: number,
  ): Fields {
    const value = services.get(name);
    if (!value) throw new ComposeError(from, `cannot extend the service ${name}: it is not defined`);
    if (!isFields(value)) throw new ComposeError(value.location, `the service ${name} is empty`);
    const extending = value.fields.get('extends');
    if (!extending) return value;
    if (depth > depthMax) throw new ComposeError(extending.location, `${name} extends itself`);
    const of = longFormOf(extending, 'service');
    const [base, file] = [wordOf(of.get('service')), wordOf(of.get('file'))];
    if (base === undefined) throw new ComposeError(extending.location, 'extends requires a service');
    let others = services;
    if (file !== undefined) {
      const path = resolve(extending.location.dir, file);
      const documents: Value[] = this.#documents(path, dirname(path), variables, 'services', extending.location);
      others = fieldsOf(fieldsOf(documents.reduce(mergedFiles)).get('services'));
    }
    const own = { ...value, fields: new Map([...value.fields].filter(([key]) => key !== 'extends')) };
    const inherited = withoutResets(this.#extended(base, others, variables, extending.location, depth + 1)) as Fields;
    return { ...value, ...mergedServices(withoutMarks(inherited), own) };
  }
}

/** A base's `!override` applies to the base, not to the service that extends it. */
const withoutMarks = ({ location, fields }: Fields): Fields => ({
  location,
  fields: new Map([...fields].map(([key, { instead: _mark, ...value }]) => [key, value])),
});

function withServices(file: Value, change: (service: Value, name: string) => Value): Value {
  const services = fieldsOf(file).get('services');
  if (!services) return file;
  const fields = new Map([...fieldsOf(services)].map(([name, value]) => [name, change(value, name)]));
  const changed = { location: services.location, ...(services.instead && { instead: services.instead }), fields };
  return { location: file.location, fields: new Map(fieldsOf(file)).set('services', changed) };
}

/** A name without a value in an included file's `environment` takes the value of that file's own `.env`. */
function withInherited(service: Value, variables: Variables): Value {
  const environment = fieldsOf(service).get('environment');
  if (!environment || !isList(environment)) return service;
  const items = environment.items.map((item) => {
    const value = variables(stringOf(item));
    return value === undefined ? item : { location: item.location, text: `${stringOf(item)}=${value}` };
  });
  return { location: service.location, fields: new Map(fieldsOf(service)).set('environment', { ...environment, items }) };
}
