using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using MemberInfo = System.Reflection.MemberInfo;

namespace RaftStore.Client;

/// <summary>
/// Which fields a property's getter uses, according to its compiled code. A name or a type cannot tell a computed
/// property from one that shows state. Nothing is executed.
/// </summary>
[RequiresUnreferencedCode("Reads method bodies.")]
internal sealed class Getter
{
    private static readonly Dictionary<short, OpCode> Codes = typeof(OpCodes)
        .GetFields()
        .Select(field => (OpCode)field.GetValue(null)!)
        .ToDictionary(code => code.Value);

    /// <summary>The instructions of the getter, and of the methods and lambdas of its type that it calls.</summary>
    private readonly List<(OpCode Code, MemberInfo? Operand)> _instructions = [];

    private readonly HashSet<MethodBase?> _visited = [null];

    public Getter(PropertyInfo property)
    {
        Property = property;
        Visit(property.GetMethod);
    }

    public PropertyInfo Property { get; }

    /// <summary>The instance fields of the property's type that the getter reads or writes.</summary>
    public FieldInfo[] Fields =>
        [
            .. _instructions
                .Select(one => one.Operand)
                .OfType<FieldInfo>()
                .Where(one => !one.IsStatic && IsOwn(one))
                .Distinct(),
        ];

    public bool IsAutomatic => Property.GetMethod!.IsDefined(typeof(CompilerGeneratedAttribute));

    /// <summary>True for <c>=> _field</c>, whose instructions load <c>this</c>, load the field, and return.</summary>
    public bool ReturnsField => IsAutomatic || _instructions is [_, (_, FieldInfo), _];

    /// <summary>
    /// True if the getter calls nothing that could select or change items. A static method without a result is a
    /// counter of a coverage tool.
    /// </summary>
    public bool OnlyWraps =>
        _instructions.All(one =>
            one.Operand is not MethodInfo method
            || method.Name is "AsReadOnly" or "ToArray" or "ToList" or "ToImmutableArray" or "ToImmutableList"
            || (method.IsStatic && method.ReturnType == typeof(void))
        );

    public bool Assigns(FieldInfo field) => _instructions.Contains((OpCodes.Stfld, field));

    private bool IsOwn(MemberInfo member) => member.DeclaringType!.IsAssignableFrom(Property.DeclaringType);

    /// <summary>Decodes a method's body (ECMA-335, partition III).</summary>
    private void Visit(MethodBase? method)
    {
        ReadOnlySpan<byte> rest = _visited.Add(method) ? method!.GetMethodBody()?.GetILAsByteArray() : [];
        while (!rest.IsEmpty)
        {
            OpCode code = Codes[rest[0] == OpCodes.Prefix1.Value ? BinaryPrimitives.ReadInt16BigEndian(rest) : rest[0]];
            rest = rest[code.Size..];
            MemberInfo? operand = code.OperandType is OperandType.InlineField or OperandType.InlineMethod
                ? method!.Module.ResolveMember(
                    BitConverter.ToInt32(rest),
                    method.DeclaringType!.GenericTypeArguments,
                    method.IsGenericMethod ? method.GetGenericArguments() : null
                )
                : null;
            _instructions.Add((code, operand));
            rest = rest[OperandBytes(code, rest)..];
            if (operand is MethodBase { IsConstructor: false } called && IsOwn(called))
            {
                Visit(called);
            }
            else if (operand is MethodBase { DeclaringType: { IsNestedPrivate: true, Name: ['<', ..] } generated })
            {
                // The compiler moves lambdas and iterators into a type of their own.
                Array.ForEach([.. generated.GetTypeInfo().DeclaredMethods], Visit);
            }
        }
    }

    private static int OperandBytes(OpCode code, ReadOnlySpan<byte> operand) =>
        code.OperandType switch
        {
            OperandType.InlineNone => 0,
            OperandType.ShortInlineBrTarget or OperandType.ShortInlineI or OperandType.ShortInlineVar => 1,
            OperandType.InlineVar => 2,
            OperandType.InlineI8 or OperandType.InlineR => 8,
            OperandType.InlineSwitch => 4 + (4 * BitConverter.ToInt32(operand)),
            _ => 4,
        };
}
