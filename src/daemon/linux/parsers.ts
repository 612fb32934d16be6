/** The entry point of the parser thread (lib/process/parser-thread.ts). A parser is a pure function of plain data. */
import { parentPort } from 'node:worker_threads';
import { referenceParser, sopsParser } from '../../cluster/gitops/parsers.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { ParseRequest, ParseResponse } from '../../lib/process/parser-thread.ts';
import { readYamlOrProblem, yamlOf } from '../../machinery/bodies/yaml-aside.ts';
import { releaseEditor } from '../../machinery/helm/release-edits.ts';
import { manifestOutliner, releaseOutliner } from '../../machinery/helm/release-outlines.ts';
import { documentParser } from '../../machinery/manifests/documents.ts';

const manifestParsers = [documentParser, referenceParser, sopsParser, manifestOutliner, releaseOutliner, releaseEditor];

const parsers: Record<string, (argument: never) => unknown> = {
  readYaml: readYamlOrProblem,
  writeYaml: yamlOf,
  ...Object.fromEntries(manifestParsers.map(({ name, parse }) => [name, parse])),
};

const respond = (response: ParseResponse) => parentPort!.postMessage(response);

parentPort!.on('message', async ({ parser, argument }: ParseRequest) => {
  try {
    respond({ value: await parsers[parser]!(argument as never) });
  } catch (error) {
    respond({ failure: `${parser}: ${errorMessage(error)}` });
  }
});
