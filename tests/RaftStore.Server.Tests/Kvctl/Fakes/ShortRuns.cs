using System.Text.Json;

namespace RaftStore.Kvctl.Tests.Fakes;

/// <summary>
/// Runs commands that take as long as they are told to. A short time is enough on an idle machine. On a busy one, the
/// run is repeated with twice the time.
/// </summary>
internal static class ShortRuns
{
    /// <summary>Enough responses that every kind of request and of scripted reply is among them.</summary>
    private const int MinResponses = 50;

    /// <param name="run">Gets the time, and returns false if too little happened in it.</param>
    public static async Task RepeatAsync(Func<TimeSpan, Task<bool>> run)
    {
        for (var time = TimeSpan.FromMilliseconds(100); !await run(time); time *= 2)
        {
            Assert.True(time < Eventually.Deadline / 4, $"Too little happened even in {time}.");
        }
    }

    /// <summary>A time as a command line gives it.</summary>
    public static string Text(TimeSpan time) => $"{(long)time.TotalMilliseconds}ms";

    /// <summary>Runs <c>kvctl bench</c> until it has measured enough responses, and checks its exit code.</summary>
    /// <param name="reset">Called before each run.</param>
    /// <returns>The JSON of the last run.</returns>
    public static async Task<JsonElement> BenchAsync(int code, Uri endpoint, string[] args, Action? reset = null)
    {
        Shell.Ran ran = null!;
        await RepeatAsync(async time =>
        {
            reset?.Invoke();
            ran = await Shell.RunAsync(
                [endpoint],
                ["bench", .. args, "--duration", Text(time), "--warmup", "10ms", "-o", "json"]
            );
            Assert.True(ran.Output.Length > 0, $"exit code {ran.Code}: {ran.Error}");
            JsonElement run = JsonElement.Parse(ran.Text).GetProperty("runs")[0];
            return run.Number("operations")
                    + run.GetProperty("errors").EnumerateObject().Sum(error => error.Value.GetInt64())
                >= MinResponses;
        });
        Assert.True(code == ran.Code, $"exit code {ran.Code}: {ran.Error}");
        return JsonElement.Parse(ran.Text);
    }
}
