//! Bindings to NVIDIA's driver library, loaded at run time: <https://docs.nvidia.com/cuda/cuda-driver-api/>.
//!
//! This is the crate's only module with unsafe code. It passes values to C functions and makes no decisions.

#![expect(unsafe_code, reason = "the driver's library is in C")]

use libloading::Library;
use std::error::Error;
use std::ffi::{CStr, CString, c_char, c_int, c_uint, c_void};
use std::ptr::null_mut;

const LIBRARY: &str = "libcuda.so.1";
/// The number of threads per CUDA block.
const BLOCK: c_uint = 256;

/// `CUDA_ERROR_NO_DEVICE`.
const NO_DEVICE: Status = 100;

type Handle = *mut c_void;
type Status = c_int;

#[derive(Debug, thiserror::Error)]
pub(super) enum DriverError {
    #[error(
        "NVIDIA driver library {} not found; run this command in a pod that has nvidia.com/gpu in resources.limits",
        LIBRARY
    )]
    NotInstalled,
    /// `message` comes from the dynamic linker.
    #[error("cannot load {}: {message}", LIBRARY)]
    Load { message: String },
    #[error("{} has no function {name}; install an NVIDIA driver that supports CUDA 8 or later", LIBRARY)]
    MissingSymbol { name: &'static str },
    /// `status` is the driver's name for the error, or its number.
    #[error("{context}: {status}")]
    Call { context: &'static str, status: String },
}

/// The driver's functions, as `cuda.h` declares them.
pub(super) struct Driver {
    version: c_int,
    count: c_int,
    get: extern "C" fn(*mut c_int, c_int) -> Status,
    name: extern "C" fn(*mut c_char, c_int, c_int) -> Status,
    retain: extern "C" fn(*mut Handle, c_int) -> Status,
    release: extern "C" fn(c_int) -> Status,
    enter: extern "C" fn(Handle) -> Status,
    memory: extern "C" fn(*mut usize, *mut usize) -> Status,
    load: extern "C" fn(*mut Handle, *const c_void) -> Status,
    function: extern "C" fn(*mut Handle, Handle, *const c_char) -> Status,
    allocate: extern "C" fn(*mut u64, usize) -> Status,
    launch: extern "C" fn(
        Handle,
        c_uint,
        c_uint,
        c_uint,
        c_uint,
        c_uint,
        c_uint,
        c_uint,
        Handle,
        *mut Handle,
        *mut Handle,
    ) -> Status,
    wait: extern "C" fn() -> Status,
    copy: extern "C" fn(*mut c_void, u64, usize) -> Status,
    free: extern "C" fn(u64) -> Status,
    error: extern "C" fn(Status, *mut *const c_char) -> Status,
    /// Keeps the function pointers valid.
    _library: Library,
}

/// A device with a loaded kernel and a buffer for one result per thread.
pub(super) struct Session<'a> {
    driver: &'a Driver,
    device: c_int,
    function: Handle,
    answers: u64,
    threads: u32,
}

fn symbol<T: Copy>(library: &Library, name: &'static str) -> Result<T, DriverError> {
    // SAFETY: each function type in this module matches its declaration in `cuda.h`. The functions are called
    // only here, with pointers to buffers that are large enough and live long enough.
    let found = unsafe { library.get::<T>(name) };
    found.map(|found| *found).map_err(|_| DriverError::MissingSymbol { name })
}

impl Driver {
    /// Loads the library and initializes the driver.
    pub(super) fn load() -> Result<Self, DriverError> {
        // SAFETY: the initializers and finalizers of the driver's library have no preconditions.
        let library = unsafe { Library::new(LIBRARY) };
        let library = library.map_err(|error| {
            let message = error.source().map_or_else(|| error.to_string(), ToString::to_string);
            if message.starts_with(&format!("{LIBRARY}: cannot open")) {
                DriverError::NotInstalled
            } else {
                DriverError::Load { message }
            }
        })?;

        let init: extern "C" fn(c_uint) -> Status = symbol(&library, "cuInit")?;
        let version: extern "C" fn(*mut c_int) -> Status = symbol(&library, "cuDriverGetVersion")?;
        let count: extern "C" fn(*mut c_int) -> Status = symbol(&library, "cuDeviceGetCount")?;
        let mut driver = Self {
            version: 0,
            count: 0,
            get: symbol(&library, "cuDeviceGet")?,
            name: symbol(&library, "cuDeviceGetName")?,
            retain: symbol(&library, "cuDevicePrimaryCtxRetain")?,
            release: symbol(&library, "cuDevicePrimaryCtxRelease_v2")?,
            enter: symbol(&library, "cuCtxSetCurrent")?,
            memory: symbol(&library, "cuMemGetInfo_v2")?,
            load: symbol(&library, "cuModuleLoadData")?,
            function: symbol(&library, "cuModuleGetFunction")?,
            allocate: symbol(&library, "cuMemAlloc_v2")?,
            launch: symbol(&library, "cuLaunchKernel")?,
            wait: symbol(&library, "cuCtxSynchronize")?,
            copy: symbol(&library, "cuMemcpyDtoH_v2")?,
            free: symbol(&library, "cuMemFree_v2")?,
            error: symbol(&library, "cuGetErrorName")?,
            _library: library,
        };

        let mut devices = 0;
        let status = init(0);
        if status != NO_DEVICE {
            driver.check("cannot initialize the NVIDIA driver", status)?;
            driver.check("cannot count the GPUs", count(&raw mut devices))?;
        }

        let mut number = 0;
        driver.check("cannot read the version of the NVIDIA driver", version(&raw mut number))?;
        (driver.version, driver.count) = (number, devices);
        Ok(driver)
    }

    /// Returns the newest CUDA version that the driver supports.
    pub(super) fn version(&self) -> String {
        format!("{}.{}", self.version / 1000, self.version % 1000 / 10)
    }

    pub(super) fn count(&self) -> i32 {
        self.count
    }

    pub(super) fn name(&self, number: i32) -> String {
        let mut device = 0;
        let mut name = [0_u8; 256];
        // The last byte stays zero.
        let has_name = (self.get)(&raw mut device, number) == 0
            && (self.name)(name.as_mut_ptr().cast(), name.len() as c_int - 1, device) == 0;
        let text = CStr::from_bytes_until_nul(&name).map(|name| name.to_string_lossy().into_owned());
        text.ok().filter(|_| has_name).unwrap_or_else(|| "unknown".to_owned())
    }

    /// Loads a PTX program that defines the kernel `answer` onto a device.
    pub(super) fn open(&self, number: i32, program: &str, threads: u32) -> Result<Session<'_>, DriverError> {
        let mut device = 0;
        let mut context = null_mut();
        let mut module = null_mut();
        self.check("cannot find the GPU", (self.get)(&raw mut device, number))?;
        self.check("cannot create a CUDA context", (self.retain)(&raw mut context, device))?;
        // From here on, dropping the session releases the device's context.
        let mut session = Session { driver: self, device, function: null_mut(), answers: 0, threads };
        self.check("cannot create a CUDA context", (self.enter)(context))?;
        let program = CString::new(program).expect("the program has no zero in it");
        self.check("cannot load the test kernel", (self.load)(&raw mut module, program.as_ptr().cast()))?;
        let found = (self.function)(&raw mut session.function, module, c"answer".as_ptr());
        self.check("cannot find the test kernel", found)?;
        let bytes = threads as usize * size_of::<u32>();
        self.check("cannot allocate GPU memory", (self.allocate)(&raw mut session.answers, bytes))?;
        Ok(session)
    }

    fn check(&self, context: &'static str, status: Status) -> Result<(), DriverError> {
        if status == 0 {
            return Ok(());
        }
        let mut name = std::ptr::null();
        (self.error)(status, &raw mut name);
        if name.is_null() {
            return Err(DriverError::Call { context, status: format!("error {status}") });
        }
        // SAFETY: the driver returns a C string that is valid while the library is loaded.
        let name = unsafe { CStr::from_ptr(name) };
        Err(DriverError::Call { context, status: name.to_string_lossy().into_owned() })
    }
}

impl Session<'_> {
    /// Returns free and total memory in bytes.
    pub(super) fn memory(&self) -> Result<(u64, u64), DriverError> {
        let mut free = 0;
        let mut total = 0;
        self.driver
            .check("cannot read the GPU memory usage", (self.driver.memory)(&raw mut free, &raw mut total))?;
        Ok((free as u64, total as u64))
    }

    /// Launches the kernel and waits for it.
    pub(super) fn run(&self) -> Result<(), DriverError> {
        let mut answers = self.answers;
        let mut parameters: [Handle; 1] = [(&raw mut answers).cast()];
        let blocks = self.threads / BLOCK;
        let launched = (self.driver.launch)(
            self.function,
            blocks,
            1,
            1,
            BLOCK,
            1,
            1,
            0,
            null_mut(),
            parameters.as_mut_ptr(),
            null_mut(),
        );
        self.driver.check("cannot launch the test kernel", launched)?;
        self.driver.check("the test kernel failed", (self.driver.wait)())
    }

    /// Copies the results from the device.
    pub(super) fn read(&self) -> Result<Vec<u32>, DriverError> {
        let mut answers = vec![0_u32; self.threads as usize];
        let copied = (self.driver.copy)(answers.as_mut_ptr().cast(), self.answers, size_of_val(&*answers));
        self.driver.check("cannot copy the results from the GPU", copied)?;
        Ok(answers)
    }
}

impl Drop for Session<'_> {
    fn drop(&mut self) {
        if self.answers != 0 {
            (self.driver.free)(self.answers);
        }
        (self.driver.release)(self.device);
    }
}
