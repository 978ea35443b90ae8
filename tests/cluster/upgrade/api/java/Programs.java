import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import javax.lang.model.element.Element;
import javax.lang.model.element.ElementKind;
import javax.lang.model.element.ExecutableElement;
import javax.lang.model.element.Modifier;
import javax.lang.model.element.TypeElement;
import javax.lang.model.type.DeclaredType;
import javax.lang.model.type.ExecutableType;
import javax.lang.model.type.TypeMirror;
import javax.lang.model.type.TypeVariable;
import javax.lang.model.util.ElementFilter;
import javax.lang.model.util.Elements;
import javax.lang.model.util.Types;

/**
 * Generates a program for each public type, which constructs, implements, extends or applies it as far as an application can:
 * once with only the required members, and once with all.
 */
record Programs(Elements elements, Types types) {
    void write(Iterable<? extends Element> declarations, Path folder) throws IOException {
        for (TypeElement type : ElementFilter.typesIn(declarations)) {
            if (is(type, Modifier.PUBLIC) && !type.toString().startsWith("loquet.internal.")) {
                String name = type.toString().replace('.', '_');
                String generics = generics(((DeclaredType) type.asType()).getTypeArguments());
                String program = "class %s%s {%n%s value;%n%s%s%s}".formatted(name, generics, type.asType(), construct(type),
                        implement(type, "Required", false), implement(type, "All", true));
                Files.writeString(Files.createDirectories(folder).resolve(name + ".java"), program);
                write(type.getEnclosedElements(), folder);
            }
        }
    }

    private String construct(TypeElement type) {
        if (is(type, Modifier.ABSTRACT)) {
            return "";
        }
        return lines(constructors(type).filter(each -> is(each, Modifier.PUBLIC))
                .map(each -> head(type, each, "void construct") + " { new " + type.asType() + arguments(each) + "; }"));
    }

    private String implement(TypeElement type, String name, boolean all) {
        if (type.getKind() == ElementKind.ANNOTATION_TYPE) {
            return annotate(type, name, all);
        }
        boolean isInterface = type.getKind().isInterface();
        String constructors = lines(constructors(type).map(each -> head(type, each, name) + " { super" + arguments(each) + "; }"));
        if (is(type, Modifier.FINAL, Modifier.SEALED) || (!isInterface && constructors.isEmpty())) {
            return "";
        }
        return "class %s %s %s {%n%s%s}%n".formatted(name, isInterface ? "implements" : "extends", type.asType(), constructors,
                overrides(type, all));
    }

    private String overrides(TypeElement type, boolean all) {
        List<ExecutableElement> methods = ElementFilter.methodsIn(elements.getAllMembers(type));
        Map<String, String> bySignature = new LinkedHashMap<>();
        for (ExecutableElement method : methods) {
            boolean isOwn = method.getEnclosingElement().toString().startsWith("loquet.");
            boolean isOpen = is(method, Modifier.PUBLIC, Modifier.PROTECTED) && !is(method, Modifier.FINAL, Modifier.STATIC);
            boolean isWanted = is(method, Modifier.ABSTRACT) || (all && isOwn && isOpen);
            if (isWanted && methods.stream().noneMatch(other -> elements.overrides(other, method, type))) {
                ExecutableType signature = signature(type, method);
                bySignature.put(method.getSimpleName() + " " + signature.getParameterTypes(),
                        "@Override %s %s { throw new Error(); }".formatted(is(method, Modifier.PUBLIC) ? "public" : "protected",
                                head(type, method, signature.getReturnType() + " " + method.getSimpleName())));
            }
        }
        return lines(bySignature.values().stream());
    }

    /** Uses the annotation as a default value, which is allowed whatever its targets are. */
    private String annotate(TypeElement type, String name, boolean all) {
        return "@interface %s { %s value() default %s; }%n".formatted(name, type, constant(type.asType(), all));
    }

    private String constant(TypeMirror type, boolean all) {
        if (!(types.asElement(type) instanceof TypeElement declared)) {
            return switch (type.getKind()) {
                case ARRAY -> "{}";
                case BOOLEAN -> "false";
                default -> "(" + type + ") 0";
            };
        }
        List<? extends Element> members = declared.getEnclosedElements();
        return switch (declared.getKind()) {
            case ANNOTATION_TYPE -> "@" + type + list("(", ElementFilter.methodsIn(members).stream()
                    .filter(each -> all || each.getDefaultValue() == null)
                    .map(each -> each.getSimpleName() + " = " + constant(each.getReturnType(), all)), ")");
            case ENUM -> type + "." + ElementFilter.fieldsIn(members).get(0);
            default -> ((DeclaredType) type).getTypeArguments().stream() // Class<BOUND> or String
                    .map(bound -> types.erasure(bound) + ".class").findFirst().orElse("\"\"");
        };
    }

    /** Returns the declaration of a method or constructor, without modifiers and body. */
    private String head(TypeElement type, ExecutableElement member, String resultAndName) {
        ExecutableType signature = signature(type, member);
        Stream<String> parameters = IntStream.range(0, member.getParameters().size())
                .mapToObj(i -> signature.getParameterTypes().get(i) + " " + member.getParameters().get(i));
        String thrown = signature.getThrownTypes().isEmpty() ? "" : list(" throws ", signature.getThrownTypes().stream(), "");
        return generics(signature.getTypeVariables()) + resultAndName + list("(", parameters, ")") + thrown;
    }

    private ExecutableType signature(TypeElement type, ExecutableElement member) {
        return (ExecutableType) types.asMemberOf((DeclaredType) type.asType(), member);
    }

    private static Stream<ExecutableElement> constructors(TypeElement type) {
        return ElementFilter.constructorsIn(type.getEnclosedElements()).stream()
                .filter(each -> is(each, Modifier.PUBLIC, Modifier.PROTECTED));
    }

    private static String arguments(ExecutableElement member) {
        return list("(", member.getParameters().stream(), ")");
    }

    private static String generics(List<? extends TypeMirror> variables) {
        Stream<String> bounded = variables.stream().map(each -> each + " extends " + ((TypeVariable) each).getUpperBound());
        return variables.isEmpty() ? "" : list("<", bounded, ">");
    }

    private static boolean is(Element element, Modifier... anyOf) {
        return Stream.of(anyOf).anyMatch(element.getModifiers()::contains);
    }

    private static String list(String open, Stream<?> items, String close) {
        return items.map(Object::toString).collect(Collectors.joining(", ", open, close));
    }

    private static String lines(Stream<String> items) {
        return items.map(item -> item + "\n").collect(Collectors.joining());
    }
}
