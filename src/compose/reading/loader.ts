/** Loads and merges Compose files, resolving `include`, `extends` and the variables of `.env`. */
import { dirname, relative, resolve } from 'node:path';
import { Budget, sizeOf } from '../budget.ts';
import { ComposeError } from '../errors.ts';
import { type ReportNote, requiredFile, type SourceLocation, type Sources } from '../sources.ts';
import { type Fields, fieldsOf, isFields, isList, itemsOf, longFormOf, stringOf, type Value, wordOf } from '../value.ts';
import { composeFile } from './compose-file.ts';
import { readEnvFile } from './env-file.ts';
import type { Variables } from './interpolation.ts';
import { mergedFiles, mergedServices, withoutDuplicates, withoutRepeats, withoutResets } from './merging.ts';

export const sections = ['services', 'volumes', 'networks', 'secrets', 'configs'] as const;
/** More deeply nested `include`s are refused. */
const includeDepthMax = 100;

type Services = ReadonlyMap<string, Value>;

export class Loader {
  readonly budget = new Budget();
  readonly #root: string;
  readonly #sources: Sources;
  readonly #report: ReportNote;
  /** The `include`s that are being loaded. */
  readonly #openIncludes = new Set<string>();
  /** What is read already. With other variables, the same file may mean something else. */
  readonly #includes = new Memo<Variables, Value>();
  readonly #baseFiles = new Memo<Variables, Services>();
  readonly #extendedServices = new Memo<Services, Fields>();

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
      const bytes = requiredFile(this.#sources, path, { file });
      readEnvFile({ file, dir, bytes, variables, report: this.#report, budget: this.budget }, found);
    }
    // Files that add nothing share what has been read with `before`.
    return [...found.keys()].every((name) => before(name) !== undefined) ? before : variables;
  }

  /** The last top-level `name`. It is read first, since the other values may refer to it. */
  name(paths: readonly string[], variables: Variables): Value | undefined {
    const names = paths.flatMap((path) => this.#documents(path, this.#root, variables, 'name'));
    return names.map(({ fields }) => fields.get('name')).findLast((name) => wordOf(name) !== undefined);
  }

  /** Relative paths in the files resolve against `dir`. */
  load(paths: readonly string[], dir: string, variables: Variables): ReadonlyMap<string, Value> {
    const documents = paths.flatMap((path) => this.#documents(path, dir, variables));
    const complete = documents.map((document): Value => {
      const included = itemsOf(document.fields.get('include')).map((item) => this.#included(item, variables));
      const whole = mergedFiles([{ location: document.location, fields: new Map() }, ...included, document]);
      const services = fieldsOf(fieldsOf(whole).get('services'));
      return withServices(whole, (value, name) =>
        isFields(value) ? this.#extended(name, services, variables, value.location) : value,
      );
    });
    return fieldsOf(
      withServices(withoutResets(mergedFiles(complete)), (value, name) => {
        if (!isFields(value)) throw new ComposeError(value.location, `the service ${name} is empty`);
        return withoutDuplicates(value);
      }),
    );
  }

  #documents(path: string, dir: string, variables: Variables, only?: string, from?: SourceLocation): Fields[] {
    const file = this.shown(path);
    const bytes = requiredFile(this.#sources, path, from ?? { file });
    return composeFile(bytes, { file, dir, variables, report: this.#report, budget: this.budget }, only);
  }

  #included(item: Value, outer: Variables): Value {
    const { location } = item;
    const of = longFormOf(item, 'path');
    const pathsOf = (key: string) => itemsOf(of.get(key)).map((path) => resolve(location.dir, stringOf(path)));
    const [paths, envFiles] = [pathsOf('path'), pathsOf('env_file')];
    if (paths.length === 0) throw new ComposeError(location, 'include requires a path');
    const dir = resolve(location.dir, wordOf(of.get('project_directory')) ?? dirname(paths[0]!));
    const key = JSON.stringify([paths, dir, envFiles]);
    if (this.#openIncludes.has(key))
      throw new ComposeError({ file: this.shown(paths[0]!) }, 'include cycle: the file includes itself');
    if (this.#openIncludes.size >= includeDepthMax)
      throw new ComposeError(location, `includes are nested more than ${includeDepthMax} deep; list the files in one include`);

    let included = this.#includes.of(outer).get(key);
    if (!included) {
      const variables = this.variables(dir, envFiles.length > 0 ? envFiles : undefined, outer);
      this.#openIncludes.add(key);
      const found = this.load(paths, dir, variables);
      this.#openIncludes.delete(key);
      const fields = new Map([...found].filter(([name]) => sections.some((section) => section === name)));
      included = withServices(withoutRepeats({ location, fields }), (service) => withInherited(service, variables));
      this.#includes.of(outer).set(key, included);
    }
    this.budget.spend(sizeOf(included), location);
    return included;
  }

  /** Follows the chain of `extends` to a service that is complete, and merges on the way back. */
  #extended(first: string, firstServices: Services, variables: Variables, firstFrom: SourceLocation): Fields {
    const chain = new Map<Fields, { name: string; services: Services }>();
    let [name, services, from] = [first, firstServices, firstFrom];
    let result = this.#extendedServices.of(services).get(name);
    while (!result) {
      const value = services.get(name);
      if (!value) throw new ComposeError(from, `cannot extend the service ${name}: it is not defined`);
      if (!isFields(value)) throw new ComposeError(value.location, `the service ${name} is empty`);
      const extending = value.fields.get('extends');
      if (!extending) {
        result = value;
        break;
      }
      if (chain.has(value)) throw new ComposeError(extending.location, `${name} extends itself`);
      chain.set(value, { name, services });

      const fields = longFormOf(extending, 'service');
      const [base, file] = [wordOf(fields.get('service')), wordOf(fields.get('file'))];
      if (base === undefined) throw new ComposeError(extending.location, 'extends requires a service');
      [name, from] = [base, extending.location];
      if (file !== undefined) services = this.#servicesIn(resolve(from.dir, file), variables, from);
      result = this.#extendedServices.of(services).get(name);
    }

    for (const [value, link] of [...chain].reverse()) {
      this.budget.spend(sizeOf(result), value.location);
      const own = { ...value, fields: new Map([...value.fields].filter(([key]) => key !== 'extends')) };
      result = { ...value, ...mergedServices(withoutMarks(withoutResets(result) as Fields), own) };
      this.#extendedServices.of(link.services).set(link.name, result);
    }
    return result;
  }

  #servicesIn(path: string, variables: Variables, from: SourceLocation): Services {
    const known = this.#baseFiles.of(variables);
    const services =
      known.get(path) ??
      fieldsOf(fieldsOf(mergedFiles(this.#documents(path, dirname(path), variables, 'services', from))).get('services'));
    known.set(path, services);
    return services;
  }
}

/** A map by name for each context. */
class Memo<Context, T> {
  readonly #byContext = new Map<Context, Map<string, T>>();

  of(context: Context): Map<string, T> {
    return this.#byContext.getOrInsertComputed(context, () => new Map<string, T>());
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
