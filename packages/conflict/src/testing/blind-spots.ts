/** Finds the parts of a value that no comparison from outside can see. */
import { isMap, isSet } from '@engram/kernel/internal/realms';
import { jsonStep, type Difference, type Outline } from './outline.js';
import { clipped, isInstanceOfClass } from './states.js';

/** The use of a private field, as written or as esbuild, TypeScript, Babel and SWC compile it. */
const privateField = /this\.#|__privateGet|classPrivateFieldGet|class_private_field_get/;

/** Built-in objects that look alike whatever they hold. */
const opaqueKind = /^\[object (Promise|Weak\w+|.*Iterator.*|.*Generator)]$/;

/**
 * Names the first part that deep equality cannot see, as in "the private fields of Cart at .cart".
 *
 * @param countsFunctions A state may hold a comparator, but a function in a reading is a method that was not called.
 */
export function blindSpotIn(outline: Outline, countsFunctions = false): string | undefined {
  const visited = new Set<Outline>();
  const visit = (one: Outline, path: string, usesJson: boolean): string | undefined => {
    if (visited.has(one)) return undefined;
    visited.add(one);
    const json = usesJson ? one.parts?.get(jsonStep) : undefined;
    const hidden =
      countsFunctions && one.kind === 'function' ? 'the result of the function' : hiddenBy(one, json !== undefined);
    if (hidden) return path === '' ? hidden : `${hidden} at ${clipped(path)}`;
    if (json) return visit(json, path + jsonStep, true);
    for (const [step, part] of one.parts ?? []) {
      // The fields of an instance are compared as they are, without a call of their `toJSON`.
      const found = visit(part, path + step, usesJson && !isInstanceOfClass(one.value));
      if (found) return found;
    }
    return undefined;
  };
  return visit(outline, '', true);
}

/** What the two sides hide, if they differ only in where they keep it. Such a difference proves nothing. */
export function blindSpotAt({ path, sides, parents }: Difference): string | undefined {
  if (sides.every((side) => typeof side?.value === 'function')) return `what the function at ${clipped(path)} holds`;
  const owner = parents.at(-1)?.[0];
  return owner && isHandle(owner.value) && !path.endsWith(jsonStep) ? hiddenBy(owner, false) : undefined;
}

function hiddenBy({ value, kind }: Outline, hasJson: boolean): string | undefined {
  const opaque = opaqueKind.exec(kind)?.[1];
  if (opaque) return `the contents of the ${opaque}`;
  if (!isInstanceOfClass(value)) return undefined;
  if (isHandle(value)) return `what ${kind} holds in WebAssembly`;
  const hasFields = Reflect.ownKeys(value).length > 0;
  const hasPrivate = usesPrivateFields(value.constructor);
  if (isSet(value) || isMap(value))
    return hasFields || hasPrivate ? `the fields that ${kind} adds to ${isSet(value) ? 'Set' : 'Map'}` : undefined;
  return !hasJson && (hasPrivate || !hasFields) ? `the private fields of ${kind}` : undefined;
}

function usesPrivateFields(type: unknown): boolean {
  if (typeof type !== 'function') return false;
  return privateField.test(Function.prototype.toString.call(type)) || usesPrivateFields(Object.getPrototypeOf(type));
}

/** An object of wasm-bindgen has only an address, and a method to free it. */
function isHandle(value: unknown): boolean {
  return isInstanceOfClass(value) && 'free' in value && ('__wbg_ptr' in value || 'ptr' in value);
}
