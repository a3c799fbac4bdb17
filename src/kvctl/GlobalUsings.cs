global using System.CommandLine;
global using System.Globalization;
global using System.Runtime.InteropServices;
global using System.Text;
global using System.Text.Json;
