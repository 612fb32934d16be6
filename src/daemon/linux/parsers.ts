/** The entry point of the parser thread (lib/process/parser-thread.ts). A parser is a pure function of plain data. */
import { parentPort } from 'node:worker_threads';
import { errorMessage } from '../../lib/errors.ts';
import type { ParseRequest, ParseResponse } from '../../lib/process/parser-thread.ts';
import { readYamlOrProblem, yamlOf } from '../../machinery/bodies/yaml-aside.ts';

const parsers: Record<string, (argument: never) => unknown> = {
  readYaml: readYamlOrProblem,
  writeYaml: yamlOf,
};

const respond = (response: ParseResponse) => parentPort!.postMessage(response);

parentPort!.on('message', ({ parser, argument }: ParseRequest) => {
  try {
    respond({ value: parsers[parser]!(argument as never) });
  } catch (error) {
    respond({ failure: `${parser}: ${errorMessage(error)}` });
  }
});
