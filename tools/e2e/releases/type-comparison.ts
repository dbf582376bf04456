/**
 * Compares released types with today's by their structure, so that a renamed type with an alias passes.
 *
 * Assignability would be the wrong test: it refuses a new member of a union or a class, and accepts an option that
 * is gone. The rule here is that everything released is still there, that a caller need not pass more, and that it
 * does not get less.
 */
import ts from 'typescript';

/** Who makes a value of the type. An exported type that no function mentions may be made by either side. */
type Maker = 'library' | 'caller' | 'either';

const opposite: Readonly<Record<Maker, Maker>> = { library: 'caller', caller: 'library', either: 'caller' };
const unknowable = ts.TypeFlags.Any | ts.TypeFlags.Unknown | ts.TypeFlags.Instantiable;

export class TypeComparison {
  readonly #checker: ts.TypeChecker;
  /** Pairs that were compared or are being compared. Each break is reported once, and recursive types end. */
  readonly #seen = new Map<ts.Type, Map<ts.Type, Set<Maker>>>();
  readonly #breaks = new Set<string>();

  constructor(checker: ts.TypeChecker) {
    this.#checker = checker;
  }

  breaks(): string[] {
    return [...this.#breaks].sort();
  }

  modules(released: ts.Symbol, today: ts.Symbol | undefined, name: string): void {
    if (today === undefined) return this.#report(name, 'is gone');
    const checker = this.#checker;
    const target = (symbol: ts.Symbol): ts.Symbol =>
      symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
    const offered = new Map(checker.getExportsOfModule(today).map((symbol) => [symbol.name, symbol]));
    for (const exported of checker.getExportsOfModule(released)) {
      const path = `${name} ${exported.name}`;
      const found = offered.get(exported.name);
      if (found === undefined) {
        this.#report(path, 'is gone');
        continue;
      }
      const [was, is] = [target(exported), target(found)];
      if (was.flags & ts.SymbolFlags.Value && !isTypeOnly(exported)) {
        if (!(is.flags & ts.SymbolFlags.Value) || isTypeOnly(found)) this.#report(path, 'is not a value');
        else this.#types(checker.getTypeOfSymbol(was), checker.getTypeOfSymbol(is), 'library', path);
      }
      if (was.flags & ts.SymbolFlags.Type) {
        if (!(is.flags & ts.SymbolFlags.Type)) this.#report(path, 'is not a type');
        else this.#types(checker.getDeclaredTypeOfSymbol(was), checker.getDeclaredTypeOfSymbol(is), 'either', path);
      }
    }
  }

  #types(was: ts.Type, is: ts.Type, maker: Maker, reachedBy: string): void {
    if (was === is || (was.flags | is.flags) & unknowable || this.#wasSeen(was, is, maker)) return;
    const path = nameOf(was) ?? reachedBy;
    if (was.isUnion() || is.isUnion()) return this.#unions(was, is, maker, path);
    if (!isObject(was) || !isObject(is)) {
      if (!this.#arePrimitivesAlike(was, is, maker)) this.#report(path, `is not ${this.#describe(was)}`);
      return;
    }
    if (this.#typeArguments(was, is, maker, path)) return;
    // The generic methods of an array lead to ever new types.
    if (this.#checker.isArrayType(is) && !this.#checker.isTypeAssignableTo(was, is))
      return this.#report(path, `is not ${this.#describe(was)}`);
    this.#properties(was, is, maker, path);
    for (const kind of [ts.SignatureKind.Call, ts.SignatureKind.Construct])
      this.#signatures(was, is, kind, maker, path);
  }

  #unions(was: ts.Type, is: ts.Type, maker: Maker, path: string): void {
    const [released, offered] = [membersOf(was), membersOf(is)];
    for (const member of released) {
      const found = this.#counterpart(member, offered, maker);
      const kind = this.#kindOf(member);
      if (found !== undefined) this.#types(member, found, maker, kind === undefined ? path : `${path}[${kind}]`);
      else if (!(isNothing(member) && maker === 'library'))
        this.#report(path, `lacks ${kind ?? this.#describe(member)}`);
    }
    if (maker === 'library' && offered.some(isNothing) && !released.some(isNothing))
      this.#report(path, 'may be undefined');
  }

  /** The member of today's union that stands for a released one: of the same kind, with the most properties in common. */
  #counterpart(member: ts.Type, offered: readonly ts.Type[], maker: Maker): ts.Type | undefined {
    if (offered.includes(member) || member.flags & unknowable) return member;
    if (!isObject(member)) return offered.find((each) => this.#arePrimitivesAlike(member, each, maker));
    const kind = this.#kindOf(member);
    const likeness = (each: ts.Type): number =>
      member.getProperties().reduce((sum, property) => {
        const found = each.getProperty(property.name);
        if (found === undefined) return sum;
        return sum + (this.#checker.getTypeOfSymbol(found) === this.#checker.getTypeOfSymbol(property) ? 2 : 1);
      }, -each.getProperties().length / 1_000);
    const isCallable = (type: ts.Type): boolean => type.getCallSignatures().length > 0;
    const sameNames = (each: ts.Type): number => this.#countTypeNamesInCommon(member, each);
    return offered
      .filter((each) => isCallable(each) === isCallable(member))
      .filter((each) => isObject(each) && (kind === undefined || this.#hasKind(each, kind)))
      .sort((one, other) => likeness(other) - likeness(one) || sameNames(other) - sameNames(one))[0];
  }

  /** Tells apart members whose properties differ only in their types: a released type is never identical to today's. */
  #countTypeNamesInCommon(was: ts.Type, is: ts.Type): number {
    const written = (property: ts.Symbol | undefined): string | undefined =>
      property && this.#checker.typeToString(this.#checker.getTypeOfSymbol(property));
    return was.getProperties().filter((property) => written(property) === written(is.getProperty(property.name)))
      .length;
  }

  /** Compares `Promise<A>` with `Promise<B>` by A and B. Returns whether that was all there is to compare. */
  #typeArguments(was: ts.Type, is: ts.Type, maker: Maker, path: string): boolean {
    const checker = this.#checker;
    const isList = (type: ts.Type): boolean => checker.isArrayType(type) || checker.isTupleType(type);
    const isForeign = !(was.symbol?.declarations ?? []).some(isRecorded);
    const argumentsOf = (type: ts.Type): readonly ts.Type[] =>
      (type as ts.ObjectType).objectFlags & ts.ObjectFlags.Reference
        ? checker.getTypeArguments(type as ts.TypeReference)
        : [];
    const isReference = argumentsOf(was).length > 0;
    if (!(isList(was) && isList(is)) && !(isReference && isForeign && was.symbol === is.symbol)) return false;
    const offered = argumentsOf(is);
    for (const [index, argument] of argumentsOf(was).entries()) {
      const found = offered[checker.isArrayType(is) ? 0 : index];
      if (found === undefined) this.#report(path, `lacks element ${index}`);
      else this.#types(argument, found, maker, path);
    }
    return true;
  }

  #properties(was: ts.Type, is: ts.Type, passedBy: Maker, path: string): void {
    const checker = this.#checker;
    // Instances of classes come from the library, also when a caller passes them on.
    const maker = passedBy === 'caller' && (was.symbol?.flags ?? 0) & ts.SymbolFlags.Class ? 'library' : passedBy;
    for (const property of was.getProperties().filter(isPublic)) {
      const found = is.getProperty(property.name);
      const at = `${path}.${property.name}`;
      if (found === undefined) this.#report(at, 'is gone');
      else this.#types(checker.getTypeOfSymbol(property), checker.getTypeOfSymbol(found), maker, at);
    }
    for (const { keyType, type } of checker.getIndexInfosOfType(was)) {
      const found = checker.getIndexInfosOfType(is).find((each) => each.keyType === keyType);
      if (found !== undefined) this.#types(type, found.type, maker, `${path}[]`);
    }
    if (maker !== 'caller' || isHandle(is)) return;
    for (const property of is.getProperties().filter(isPublic))
      if (!(property.flags & ts.SymbolFlags.Optional) && was.getProperty(property.name) === undefined)
        this.#report(`${path}.${property.name}`, 'is required');
  }

  #signatures(was: ts.Type, is: ts.Type, kind: ts.SignatureKind, maker: Maker, path: string): void {
    const checker = this.#checker;
    const offered = checker.getSignaturesOfType(is, kind);
    const released = checker.getSignaturesOfType(was, kind).filter(({ declaration }) => !isHidden(declaration));
    for (const [index, signature] of released.entries()) {
      // New overloads may stand on either side, so the one that breaks least counts.
      const found =
        offered.length === released.length
          ? offered[index]
          : offered.toSorted((a, b) => this.#cost(signature, a, maker) - this.#cost(signature, b, maker))[0];
      if (found === undefined) this.#report(path, 'cannot be called');
      else this.#signature(signature, found, maker, path);
    }
  }

  #cost(was: ts.Signature, is: ts.Signature, maker: Maker): number {
    const trial = new TypeComparison(this.#checker);
    trial.#signature(was, is, maker, '');
    return trial.#breaks.size;
  }

  #signature(was: ts.Signature, is: ts.Signature, maker: Maker, path: string): void {
    const checker = this.#checker;
    for (const [index, parameter] of was.parameters.entries()) {
      const found = is.parameters[index];
      const at = `${path}(${parameter.name})`;
      if (found === undefined) this.#report(at, 'is gone');
      else this.#types(this.#parameterType(parameter), this.#parameterType(found), opposite[maker], at);
    }
    if (maker !== 'caller')
      for (const { name, valueDeclaration } of is.parameters.slice(was.parameters.length))
        if (isRequired(valueDeclaration, checker)) this.#report(`${path}(${name})`, 'is required');
    if (!(was.getReturnType().flags & ts.TypeFlags.Void))
      this.#types(was.getReturnType(), is.getReturnType(), maker === 'either' ? 'library' : maker, `${path}()`);
  }

  /** In source, the type of a parameter with a default lacks the `undefined` that its declaration has. */
  #parameterType(parameter: ts.Symbol): ts.Type {
    const { valueDeclaration: node } = parameter;
    const type = this.#checker.getTypeOfSymbol(parameter);
    const hasDefault = node !== undefined && ts.isParameter(node) && node.initializer !== undefined;
    return hasDefault ? this.#checker.getNullableType(type, ts.TypeFlags.Undefined) : type;
  }

  /** A caller may pass a literal where today any string will do; a constant may get another value. */
  #arePrimitivesAlike(was: ts.Type, is: ts.Type, maker: Maker): boolean {
    const [released, offered] = [primitiveOf(was), primitiveOf(is)];
    if (released.flags & ts.TypeFlags.UniqueESSymbol) return (offered.flags & ts.TypeFlags.UniqueESSymbol) !== 0;
    if (maker === 'library' && released.isNumberLiteral() && offered.isNumberLiteral()) return true;
    // A sentence may be reworded.
    if (released.isStringLiteral() && released.value.includes(' ') && offered.isStringLiteral()) return true;
    return this.#checker.isTypeAssignableTo(released, offered);
  }

  /** The literal that tells a member of a union from the others. */
  #kindOf(type: ts.Type): string | undefined {
    const tag = this.#tagOf(type);
    return tag?.isStringLiteral() ? tag.value : undefined;
  }

  #hasKind(type: ts.Type, kind: string): boolean {
    const tag = this.#tagOf(type);
    return tag !== undefined && this.#checker.isTypeAssignableTo(this.#checker.getStringLiteralType(kind), tag);
  }

  #tagOf(type: ts.Type): ts.Type | undefined {
    const tag = isObject(type) ? (type.getProperty('kind') ?? type.getProperty('type')) : undefined;
    return tag && this.#checker.getTypeOfSymbol(tag);
  }

  #wasSeen(was: ts.Type, is: ts.Type, maker: Maker): boolean {
    if (!isObject(was) && nameOf(was) === undefined) return false;
    const pairs = this.#seen.get(was) ?? new Map<ts.Type, Set<Maker>>();
    const makers = pairs.get(is) ?? new Set<Maker>();
    if (makers.has(maker)) return true;
    this.#seen.set(was, pairs.set(is, makers.add(maker)));
    return false;
  }

  #describe(type: ts.Type): string {
    return nameOf(type) ?? (isObject(type) ? 'an object' : this.#checker.typeToString(type));
  }

  #report(path: string, problem: string): void {
    this.#breaks.add(`${path} ${problem}`);
  }
}

const membersOf = (type: ts.Type): readonly ts.Type[] => (type.isUnion() ? type.types : [type]);
const isNothing = (type: ts.Type): boolean => (type.flags & ts.TypeFlags.Undefined) !== 0;
const isObject = (type: ts.Type): boolean => (primitiveOf(type).flags & ts.TypeFlags.StructuredType) !== 0;
const isRecorded = (node: ts.Node): boolean => /\/record\.d\.ts$/.test(node.getSourceFile().fileName);

/** Whether the comment of an interface says that only the library implements it, so that it may gain members. */
function isHandle(type: ts.Type): boolean {
  if (type.isIntersection()) return type.types.some(isHandle);
  const commentOf = (node: ts.Node): string => node.getSourceFile().text.slice(node.pos, node.getStart());
  return (type.symbol?.declarations ?? []).some((node) => commentOf(node).includes('do not implement it'));
}

/** The string or number below a brand. */
function primitiveOf(type: ts.Type): ts.Type {
  return (type.isIntersection() && type.types.find(({ flags }) => !(flags & ts.TypeFlags.Object))) || type;
}

/** `swim SwimMember` for a released type with a name. A break is reported there, however the type was reached. */
function nameOf(type: ts.Type): string | undefined {
  const symbol = type.aliasSymbol ?? type.symbol;
  const [declaration] = symbol?.declarations ?? [];
  const named = ts.SymbolFlags.TypeAlias | ts.SymbolFlags.Interface | ts.SymbolFlags.Class;
  if (declaration === undefined || !(symbol.flags & named) || !isRecorded(declaration)) return undefined;
  const module = ts.findAncestor(declaration, ts.isModuleDeclaration)!.name.text;
  return `@engram/${/(?:@engram|packages)\/(\w+)/.exec(module)![1]!} ${symbol.name}`;
}

function isPublic({ name, valueDeclaration }: ts.Symbol): boolean {
  return !/^(#|__@|__#|prototype$)/.test(name) && !isHidden(valueDeclaration);
}

function isHidden(declaration: ts.Declaration | undefined): boolean {
  return declaration !== undefined && (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Private) !== 0;
}

function isRequired(parameter: ts.Declaration | undefined, checker: ts.TypeChecker): boolean {
  if (parameter === undefined || !ts.isParameter(parameter)) return false;
  return parameter.dotDotDotToken === undefined && !checker.isOptionalParameter(parameter);
}

function isTypeOnly({ declarations = [] }: ts.Symbol): boolean {
  return declarations.some(ts.isTypeOnlyImportOrExportDeclaration);
}
