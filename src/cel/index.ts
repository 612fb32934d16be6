/** The Common Expression Language as Kubernetes uses it: declare variables, compile, estimate, evaluate. */

export { CelBudget, celCosts, withinCelSteps } from './budget.ts';
export { fromJson, toJson } from './convert.ts';
export { compileDeviceSelector, deviceSelectorCost, deviceValue } from './devices.ts';
export { CelEnvironment, type CelEnvironmentOptions, type CelProgram } from './environment.ts';
export { CelError, NoSuchOverload } from './errors.ts';
export { escapeFieldName, unescapeFieldName } from './escaping.ts';
export {
  CelAuthorizer,
  type CelAuthorizerDecision,
  type CelAuthorizerRequest,
  CelResourceCheck,
} from './library/authorization.ts';
export { urlProblem } from './library/network.ts';
export { withProgramCache } from './program-cache.ts';
export { type Described, describeSchema, typeOfSchema } from './schema-types.ts';
export { type CelType, celTypes, formatType, listOf, mapOf, type ObjectType, objectOf, optionalOf } from './types.ts';
export { CelList, CelMap, CelOptional, type CelValue, stringSize } from './values.ts';
