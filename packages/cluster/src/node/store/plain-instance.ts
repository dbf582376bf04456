/** Tells the instances of classes, such as DTOs, that are nothing but their public fields. */

const privateField = /(?:[{};\n]|\*\/)\s*#[\p{ID_Start}_$][\p{ID_Continue}$]*\s*(?:[=;}\n]|\/[/*])/u;
const plainPrototypes = new WeakSet<object>();

/** What a copy of the public fields would lack. Undefined if it lacks only the class. */
export function lostWithClass(instance: object): string | undefined {
  const hidden = Reflect.ownKeys(instance).find(
    (key) => typeof key === 'symbol' || !Object.prototype.propertyIsEnumerable.call(instance, key),
  );
  return (
    inherited(Object.getPrototypeOf(instance)) ?? (hidden === undefined ? undefined : `hidden field ${String(hidden)}`)
  );
}

/** A method may read state that no field shows, as those of `URL` do, and private fields that a compiler has put into a WeakMap. */
function inherited(prototype: object): string | undefined {
  const parent: object | null = Object.getPrototypeOf(prototype);
  if (parent === null || plainPrototypes.has(prototype)) return undefined;
  const member = Reflect.ownKeys(prototype).find((key) => key !== 'constructor');
  if (member !== undefined) return `member ${String(member)}`;
  if (privateField.test(String(prototype.constructor))) return 'private fields';
  const lost = inherited(parent);
  if (lost === undefined) plainPrototypes.add(prototype);
  return lost;
}
